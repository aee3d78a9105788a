/** Serves `metrics.k8s.io` as metrics-server does, for simulated nodes and their pods. */
import type { JsonObject } from '../../../machinery/api/object.ts';
import { formatQuantity } from '../../../machinery/api/quantity.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { badRequest, methodNotSupported, noSuchResource, notFound } from '../../../machinery/status/status.ts';
import type { Requirement, Selector } from '../../../protocol/storage/keyspace.ts';
import { isKeyName } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';
import { bufferedResponse } from '../../request/buffered-response.ts';
import { encoder, encodeText } from '../../request/encode.ts';
import { type Endpoint, JSON_TYPE, negotiate, YAML_TYPE } from '../../request/negotiate.ts';
import { parseFieldTerms, parseLabelSelector } from '../../request/selectors.ts';
import { nameOf } from '../../resources/change.ts';
import { readSamples, reportingNodes, type Usage } from './samples.ts';
import { METRICS_GROUP, METRICS_RESOURCES, METRICS_VERSION } from './version.ts';

const WINDOW_SECONDS = 15;
const ENDPOINT: Endpoint = {
  plain: [JSON_TYPE, YAML_TYPE],
  transforms: (type, { group, version, kind }) =>
    type === JSON_TYPE && group === 'meta.k8s.io' && version === 'v1' && kind === 'Table',
};
const COLUMNS = ['Name', 'cpu', 'memory', 'Window'].map((name) => ({
  name,
  type: 'string',
  format: name === 'Name' ? 'name' : '',
  description: '',
  priority: 0,
}));

interface Item {
  metadata: JsonObject;
  window: string;
  total: Usage;
  /** What follows the window in the object. */
  body: JsonObject;
}

const shown = ({ cpu, memory }: Usage): JsonObject => ({
  cpu: formatQuantity({ unscaled: cpu, exponent: -9, format: 'DecimalSI' }),
  memory: formatQuantity({ unscaled: memory, exponent: 0, format: 'BinarySI' }),
});

const sum = (usages: readonly Usage[]): Usage =>
  usages.reduce((a, b) => ({ cpu: a.cpu + b.cpu, memory: a.memory + b.memory }), { cpu: 0n, memory: 0n });

function selectorOf({ info: { verb, name, resource }, url: { searchParams } }: RequestContext): Selector {
  if (verb === 'get') return { labels: [], fields: [{ op: 'in', key: 'metadata.name', values: [name] }] };
  const fields = parseFieldTerms(searchParams.get('fieldSelector') ?? '').map(
    ({ key, operator, value }): Requirement => {
      if (key !== 'metadata.name' && (key !== 'metadata.namespace' || resource !== 'pods'))
        throw badRequest(`field label not supported: ${key}`);
      return { op: operator === '!=' ? 'notIn' : 'in', key, values: [value] };
    },
  );
  return { labels: parseLabelSelector(searchParams.get('labelSelector') ?? ''), fields };
}

async function podItems(ctx: RequestContext): Promise<Item[]> {
  const now = ctx.now().getTime();
  return (await readSamples(ctx, ctx.info.namespace, selectorOf(ctx))).map(
    ({ name, namespace, labels, since, usages }) => ({
      metadata: { name, namespace, labels },
      // An autoscaler ignores a new pod whose window began before it was ready.
      window: `${Math.max(0, Math.min(WINDOW_SECONDS, Math.floor((now - since) / 1000)))}s`,
      total: sum([...usages.values()]),
      body: { containers: [...usages].map(([name, usage]) => ({ name, usage: shown(usage) })) },
    }),
  );
}

async function nodeItems(ctx: RequestContext): Promise<Item[]> {
  const nodes = await Array.fromAsync(reportingNodes(ctx, selectorOf(ctx)), (node) => ({
    name: nameOf(node),
    labels: node.metadata.labels,
  }));
  const byNode = Map.groupBy(nodes.length === 0 ? [] : await readSamples(ctx, ''), ({ node }) => node);
  return nodes.map((metadata) => {
    const total = sum((byNode.get(metadata.name) ?? []).flatMap(({ usages }) => [...usages.values()]));
    return { metadata, window: `${WINDOW_SECONDS}s`, total, body: { usage: shown(total) } };
  });
}

function tableOf(items: readonly Item[]): JsonObject {
  const rows = items.map(({ metadata, window, total }) => ({
    cells: [metadata.name!, ...Object.values(shown(total)), window] as string[],
    object: { kind: 'PartialObjectMetadata', apiVersion: 'meta.k8s.io/v1', metadata },
  }));
  return { kind: 'Table', apiVersion: 'meta.k8s.io/v1', metadata: {}, columnDefinitions: COLUMNS, rows };
}

async function documentOf(ctx: RequestContext, asTable: boolean): Promise<JsonObject> {
  const { route, resource, subresource, namespace, name, verb } = ctx.info;
  if (route === '/apis/{groupVersion}' && verb === 'get') return METRICS_RESOURCES;
  const isInScope = resource === 'pods' ? verb !== 'get' || namespace !== '' : resource === 'nodes' && namespace === '';
  if (!isInScope || subresource !== '' || (namespace !== '' && !isKeyName(namespace))) throw noSuchResource();
  const subject = { group: METRICS_GROUP, name: resource };
  if (verb !== 'get' && verb !== 'list') throw methodNotSupported(subject, verb);
  const [kind, items] =
    resource === 'pods' ? ['PodMetrics', await podItems(ctx)] : ['NodeMetrics', await nodeItems(ctx)];
  if (verb === 'get' && items.length === 0) throw notFound(subject, name);
  if (asTable) return tableOf(items);
  const timestamp = formatTime(ctx.now());
  const objects = items.map(({ metadata, window, body }) => ({
    metadata: { ...metadata, creationTimestamp: timestamp },
    timestamp,
    window,
    ...body,
  }));
  return verb === 'get'
    ? { kind, apiVersion: METRICS_VERSION, ...objects[0] }
    : { kind: `${kind}List`, apiVersion: METRICS_VERSION, metadata: {}, items: objects };
}

export async function serveSimulatedMetrics(ctx: RequestContext): Promise<Response> {
  const form = negotiate(ctx.request.headers.get('accept'), ENDPOINT);
  const body = encoder.encode(encodeText(await documentOf(ctx, form.as !== undefined), form));
  return bufferedResponse(body, { headers: { 'Content-Type': form.mediaType } }, ctx.request, 'request');
}
