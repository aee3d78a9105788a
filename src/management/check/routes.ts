/** Finds the URLs and problems of HTTPRoutes and Gateways, which the server computes, and the routes that nothing serves. */
import { nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { lineOf, type Problem } from '../../apiserver/resources/pod-warnings.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import {
  BUILT_IN_PARENT,
  GATEWAY_CLASS,
  GATEWAY_CONTROLLER,
  GATEWAY_GROUP,
  ROUTE_REPORT_PATH,
  type RouteEntry,
  type RouteReport,
} from '../../machinery/meta/gateway.ts';
import { INGRESS_STATE_PATH, type IngressState } from '../../machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH } from '../../machinery/meta/probes.ts';
import type { EntryPoint } from './entry-points.ts';
import { labelOf, type Subject } from './findings.ts';
import { type IngressReport, noUrlBecause } from './ingresses.ts';
import { type Get, optionally, summarizeAll } from './read.ts';

const REPORTS_AT_ONCE = 6;

/** An HTTPRoute, a route of another kind, or a Gateway. */
export interface Listed extends Subject {
  version: string;
  isDeleting: boolean;
  /** By another controller. Gunwale's own status may be out of date. */
  isAccepted: boolean;
}

export interface Routes extends IngressReport {
  entries: EntryPoint[];
}

export function summarizeListed(kind: string, object: KubeObject): Listed {
  const isAccepted = objects(at(object, 'status', 'parents')).some(
    ({ controllerName, conditions }) =>
      controllerName !== GATEWAY_CONTROLLER &&
      objects(conditions).some(({ type, status }) => type === 'Accepted' && status === 'True'),
  );
  const [namespace, version] = [text(object.metadata.namespace), text(object.metadata.resourceVersion)];
  return { kind, namespace, name: nameOf(object), version, isDeleting: isDeleting(object), isAccepted };
}

/** `known`: the kinds that have been listed in another version. */
async function listVersion(get: Get, version: string, known: Set<string>): Promise<Listed[]> {
  const [prefix, lists] = [`/apis/${GATEWAY_GROUP}/${version}`, [] as Promise<Listed[] | undefined>[]];
  for (const resource of objects(at((await get(prefix)) as JsonObject | undefined, 'resources'))) {
    const [name, kind] = [text(resource.name), text(resource.kind)];
    if (name.includes('/') || known.has(kind) || !(kind === 'Gateway' || kind.endsWith('Route'))) continue;
    known.add(kind);
    lists.push(summarizeAll(get, `${prefix}/${name}`, (one) => summarizeListed(kind, one)));
  }
  return (await Promise.all(lists)).flatMap((list) => list ?? []);
}

/** In every served version: CRDs from before v1.0 have no `v1`, and later ones have some kinds only in an alpha. */
async function listGatewayApi(get: Get): Promise<Listed[]> {
  const groups = objects(at((await get('/apis')) as JsonObject | undefined, 'groups'));
  const [known, lists] = [new Set<string>(), [] as Listed[][]];
  for (const { version } of objects(groups.find(({ name }) => name === GATEWAY_GROUP)?.versions))
    lists.push(await listVersion(get, text(version), known));
  return lists.flat();
}

/** Undefined for a route without a failure that nobody can visit, or that the edge answers by itself. */
function entryOf(subject: Subject, { names, failures, backends }: RouteEntry, version = ''): EntryPoint | undefined {
  const leadsToPods = names.length > 0 && backends.length > 0;
  if (subject.kind !== 'HTTPRoute' || !(leadsToPods || failures.length > 0)) return undefined;
  const probe = `${INGRESS_PROBES_PATH}?${new URLSearchParams({ ...subject })}`;
  return { ...subject, backends, failures: failures.map(lineOf), isAtEdge: true, probe, version };
}

/** By namespace. A report is undefined if the server has none. */
async function readReports(get: Get, namespaces: string[]): Promise<Map<string, Partial<RouteReport> | undefined>> {
  const reports = new Map<string, Partial<RouteReport> | undefined>();
  const read = async (namespace: string): Promise<void> => {
    const report = await get(`${ROUTE_REPORT_PATH}?${new URLSearchParams({ namespace })}`, true);
    reports.set(namespace, report as Partial<RouteReport> | undefined);
  };
  for (let at = 0; at < namespaces.length && reports.size === at; at += REPORTS_AT_ONCE)
    await Promise.allSettled(namespaces.slice(at, at + REPORTS_AT_ONCE).map(read));
  // The server may lack the memory for several large tables, so after a failure the rest go one by one.
  for (const namespace of namespaces) if (!reports.has(namespace)) await read(namespace);
  return reports;
}

/** Asks the server once for each namespace of `listed`. `unserved` has the routes of which it says nothing. */
export async function reviewRoutes(
  get: Get,
  listed: readonly Listed[],
): Promise<Routes & { unserved: (Listed & { isAnswered: boolean })[] }> {
  const found: Awaited<ReturnType<typeof reviewRoutes>> = { ingresses: [], warnings: [], entries: [], unserved: [] };
  const mayBeServed = listed.filter(({ kind }) => kind === 'HTTPRoute' || kind === 'Gateway');
  const reports = await readReports(get, [...new Set(mayBeServed.map(({ namespace }) => namespace))]);
  for (const [namespace, all] of Map.groupBy(listed, (one) => one.namespace)) {
    const report = reports.get(namespace);
    const remaining = new Map(all.map((one) => [labelOf(one), one]));
    for (const entry of report?.entries ?? []) {
      const subject = { kind: entry.kind, namespace, name: entry.name };
      const object = remaining.get(labelOf(subject));
      remaining.delete(labelOf(subject));
      if (object?.isDeleting) continue;
      found.ingresses.push(...entry.names.map(({ host, url }) => ({ ...subject, host, url })));
      found.warnings.push(...entry.problems.map(({ reason, message }) => ({ ...subject, reason, message })));
      found.entries.push(...[entryOf(subject, entry, object?.version) ?? []].flat());
    }
    for (const one of remaining.values())
      if (one.kind !== 'Gateway' && !one.isDeleting && !one.isAccepted)
        found.unserved.push({ ...one, isAnswered: report !== undefined });
  }
  return found;
}

function whyUnserved(kind: string, isAnswered: boolean, state: Partial<IngressState> | undefined): Problem {
  const notAccepted = (why: string): Problem => ({
    reason: 'NotAccepted',
    message: `no gateway has accepted it, and ${why}`,
  });
  if (kind !== 'HTTPRoute') return notAccepted(`Gunwale serves no ${kind}s, only HTTPRoutes and Ingresses`);
  if (!isAnswered) return notAccepted('this server does not serve HTTPRoutes. Gunwale does after release 0.4.0');
  if (state?.whyNotServed) return noUrlBecause(state.whyNotServed);
  return notAccepted(
    `none of its parents is Gunwale's. Name "${BUILT_IN_PARENT}" in spec.parentRefs, or a Gateway of the class "${GATEWAY_CLASS}"`,
  );
}

/** The URLs of routes come before those of Gateways. */
export async function readRoutes(reader: Get): Promise<Routes> {
  const get = optionally(reader);
  const { ingresses, warnings, entries, unserved } = await reviewRoutes(get, await listGatewayApi(get));
  const state = unserved.length > 0 ? ((await get(INGRESS_STATE_PATH)) as Partial<IngressState>) : undefined;
  for (const { kind, namespace, name, isAnswered } of unserved)
    warnings.push({ kind, namespace, name, ...whyUnserved(kind, isAnswered, state) });
  ingresses.sort((a, b) => Number(a.kind === 'Gateway') - Number(b.kind === 'Gateway'));
  return { ingresses, warnings, entries };
}
