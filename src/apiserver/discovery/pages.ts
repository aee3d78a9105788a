import type { JsonObject } from '../../machinery/api/object.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import { noAcceptedRepresentation } from '../../machinery/status/status.ts';
import { encodeTree } from '../request/encode.ts';
import { acceptsText, JSON_TYPE, negotiateKind, PROTOBUF_TYPE, wantsPretty, YAML_TYPE } from '../request/negotiate.ts';
import type { DiscoveryDeps, DiscoveryRequest } from './types.ts';

/** `/statusz` and `/flagz` (KEP-4827, KEP-4828): what operators read, as text or as a kind of config.k8s.io. */

const GROUP = 'config.k8s.io';
const DEPRECATED = 'v1alpha1';
/** First parts of paths that are the API's own. */
const OF_THE_API: ReadonlySet<string> = new Set(['', 'api', 'apis', 'openapi', 'openid', '.well-known']);

interface Page {
  /** What it says, in the order of the kind's fields. */
  fields: JsonObject;
  /** The same as text, a line each. */
  lines: string[];
}

function answerPage(request: DiscoveryRequest, name: 'statusz' | 'flagz', { fields, lines }: Page): Response {
  const { headers, query } = request;
  const accept = headers.get('accept') ?? '';
  const kind = name === 'statusz' ? 'Statusz' : 'Flagz';
  const form = negotiateKind(
    accept,
    (type, to) =>
      type !== PROTOBUF_TYPE && to.group === GROUP && ['v1beta1', DEPRECATED].includes(to.version) && to.kind === kind,
    wantsPretty(query, headers.get('user-agent')),
  );
  if (form === undefined) {
    if (!acceptsText(accept)) throw noAcceptedRepresentation([JSON_TYPE, YAML_TYPE, 'text/plain']);
    const warning =
      'Warning: This endpoint is not meant to be machine parseable, has no formatting compatibility guarantees and is for debugging purposes only.';
    const text = ['', `apiserver ${name}`, warning, ...lines, ''].join('\n');
    return new Response(text, { headers: { 'Content-Type': 'text/plain; charset=utf-8' } });
  }
  const groupVersion = `${GROUP}/${form.as.version}`;
  const object = { kind, apiVersion: groupVersion, metadata: { name: 'apiserver' }, ...fields };
  const answer = new Response(encodeTree(object, form, groupVersion, kind), {
    headers: { 'Content-Type': form.contentType },
  });
  if (form.as.version === DEPRECATED)
    answer.headers.set(
      'Warning',
      `299 - "This version of the ${name} endpoint is deprecated. Please use a newer version."`,
    );
  return answer;
}

const two = (n: number) => String(n).padStart(2, '0');

/** `/statusz`: since when which version serves, and what else there is to read. `paths`: all that the server lists. */
export function answerStatusz(request: DiscoveryRequest, deps: DiscoveryDeps, paths: readonly string[]): Response {
  const { startedAt } = deps.metrics;
  const up = Math.max(0, Math.floor(((deps.now?.() ?? new Date()).getTime() - startedAt.getTime()) / 1000));
  const folders = paths.map((path) => path.split('/')[1] ?? '').filter((folder) => !OF_THE_API.has(folder));
  const shown = [...new Set(folders)].sort().map((folder) => `/${folder}`);
  const version = versionInfo(releaseOf(deps.config));
  const goVersion = String(version.goVersion);
  const emulationVersion = `${version.emulationMajor}.${version.emulationMinor}`;
  const binaryVersion = /^v(\d+\.\d+\.\d+)/.exec(String(version.gitVersion))?.[1] ?? '';
  const startTime = startedAt.toISOString().replace(/\.\d+/, '');
  return answerPage(request, 'statusz', {
    fields: { startTime, uptimeSeconds: up, goVersion, binaryVersion, emulationVersion, paths: shown },
    lines: [
      '',
      `Started: ${startTime}`,
      `Up: ${Math.floor(up / 3600)} hr ${two(Math.floor(up / 60) % 60)} min ${two(up % 60)} sec`,
      `Go version: ${goVersion}`,
      `Binary version: ${binaryVersion}`,
      `Emulation version: ${emulationVersion}`,
      `Paths: ${shown.join(' ')}`,
    ],
  });
}

/** `/flagz`: the flags that the server was started with. */
export function answerFlagz(request: DiscoveryRequest, { flags = {} }: DiscoveryDeps): Response {
  const sorted = Object.entries(flags).sort(([a], [b]) => (a < b ? -1 : 1));
  return answerPage(request, 'flagz', {
    fields: { flags: Object.fromEntries(sorted) },
    lines: sorted.map(([name, value]) => `${name}=${value}`),
  });
}
