import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { notFound } from '../../machinery/status/status.ts';
import { holds } from '../../protocol/storage/selector-match.ts';
import type { RequestContext } from '../context/context.ts';
import { textStart } from '../outbound/response-text.ts';
import { parseListOptions } from '../request/list-options.ts';
import { formOf, presenterOf, respond, respondObject } from './present.ts';

const TIMEOUT_MS = 20_000;
const MAX_MESSAGE = 10 * 1024;

type Probe = (ctx: RequestContext) => Promise<{ healthy: boolean; message: string }>;

/** Asks a component of the control plane at the port of this machine that it has by default, whatever its certificate. */
const probeOf =
  (port: number): Probe =>
  async ({ outbound }) => {
    const url = `https://127.0.0.1:${port}/healthz`;
    const response = await outbound({ method: 'GET', url, insecure: true, timeoutMilliseconds: TIMEOUT_MS });
    const body = await textStart(response, MAX_MESSAGE);
    if (response.ok) return { healthy: true, message: body };
    return { healthy: false, message: `HTTP probe failed with statuscode: ${response.status}` };
  };

/** The store is well when it answers. */
const store: Probe = async ({ keyspace }) => {
  await keyspace.get([], { type: 'linearizable' });
  return { healthy: true, message: 'ok' };
};

const probes: ReadonlyMap<string, Probe> = new Map([
  ['controller-manager', probeOf(10257)],
  ['scheduler', probeOf(10259)],
  ['etcd-0', store],
]);

async function statusOf(ctx: RequestContext, name: string, probe: Probe): Promise<KubeObject> {
  const { healthy, message } = await probe(ctx).catch((error: unknown) => ({
    healthy: false,
    message: error instanceof Error ? error.message : String(error),
  }));
  const condition: JsonObject = { type: 'Healthy', status: healthy ? 'True' : 'False', message };
  return { kind: 'ComponentStatus', apiVersion: 'v1', metadata: { name }, conditions: [condition] };
}

/** GET of one component. */
export async function serveComponentStatus(ctx: RequestContext, resource: Resource): Promise<Response> {
  const { name } = ctx.info;
  const probe = probes.get(name);
  if (probe === undefined) throw notFound({ group: '', name: 'componentstatus' }, name);
  return respondObject(ctx, resource, await statusOf(ctx, name, probe));
}

/** GET of all components, each asked now. */
export async function serveComponentStatuses(ctx: RequestContext, resource: Resource): Promise<Response> {
  const form = formOf(ctx, resource, true);
  const { labels, fields } = parseListOptions(ctx.url.searchParams, resource);
  const chosen = [...probes].filter(
    ([name]) =>
      labels.every((one) => holds(one, undefined)) &&
      fields.every((one) => holds(one, one.key === 'metadata.name' ? name : '')),
  );
  const statuses = await Promise.all(chosen.map(([name, probe]) => statusOf(ctx, name, probe)));
  return respond(ctx, presenterOf(ctx, resource, form).list(statuses, {}), form.contentType);
}
