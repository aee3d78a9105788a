/** Reads the Gateways of a namespace, and the HTTPRoutes of any namespace that attach to them or to its built-in parent. */
import { Buffer } from 'node:buffer';
import { at, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { BUILT_IN_PARENT, isEdgeGatewayClass } from '../../../machinery/meta/gateway.ts';
import type { StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { compareText } from '../../../util/go-strings.ts';
import { spend, temporary } from '../../../util/work-meter.ts';
import { newPatternMeter } from '../patterns.ts';
import { decoded, namespaceIn, type RecordReader, TooLarge } from '../route-records.ts';
import {
  type Attachment,
  attach,
  builtInParent,
  type GatewaySpec,
  type Listener,
  readGateway,
} from './gateway-spec.ts';
import { type GatewayKinds, type GatewayResource, prefixOf } from './kinds.ts';
import { type ParentRef, parentRefsOf, type RouteSpec, readRoute } from './route-spec.ts';
import { quoted } from './schemas.ts';

const NAMESPACES = '/registry/namespaces/';
/** The JSON of the specs of a table's HTTPRoutes. */
export const MAX_SPEC_BYTES: number = 2 << 20;
const MAX_SELECTORS = 16;

export const tooLarge = (cause: string): TooLarge =>
  new TooLarge(`the Ingresses, HTTPRoutes and Gateways of this namespace are not served, because ${cause}`);

/** What the routes of any namespace can name in this one. */
export interface Parents {
  /** Those of the edge's classes, by name. */
  gateways: ReadonlyMap<string, GatewaySpec>;
  /** The Gateways of other classes, by name. The value is the class if that does not exist. */
  others: ReadonlyMap<string, string | undefined>;
  /** Undefined if a Gateway has its name. */
  builtIn: GatewaySpec | undefined;
  admits(listener: Listener, namespace: string): boolean;
}

export interface AttachedRoute {
  spec: RouteSpec;
  parents: (Attachment & { gateway: GatewaySpec })[];
}

export interface Attached extends Pick<Parents, 'gateways'> {
  /** In the order of their precedence. */
  routes: AttachedRoute[];
  bytes: number;
}

export const NOTHING_ATTACHED: Attached = { gateways: new Map(), routes: [], bytes: 0 };

export const parentNamed = ({ gateways, builtIn }: Parents, name: string): GatewaySpec | undefined =>
  gateways.get(name) ?? (name === BUILT_IN_PARENT ? builtIn : undefined);

/** Empty if the CRD is not installed. */
export async function listKind(
  reader: RecordReader,
  { rows }: GatewayKinds,
  resource: GatewayResource,
  namespace = '',
): Promise<StoredRecord[]> {
  const row = rows.get(resource);
  return row ? reader.list({ prefix: prefixOf(row, namespace) }) : [];
}

/** The edge keeps this function and the one of `foreignFilter`, so they must not close over the reader. */
const admitting =
  (home: string, selected: ReadonlyMap<Listener, ReadonlySet<string>>): Parents['admits'] =>
  (listener, namespace) =>
    selected.get(listener)?.has(namespace) ?? (listener.from === 'All' || namespace === home);

async function readAdmitted(reader: RecordReader, home: string, listeners: Listener[]): Promise<Parents['admits']> {
  const selectors = Map.groupBy(
    listeners.filter(({ from }) => Array.isArray(from)),
    ({ from }) => JSON.stringify(from),
  );
  for (const listener of [...selectors.values()].slice(MAX_SELECTORS).flat()) {
    const message = `listener ${quoted(listener.name)} exceeds the limit of ${MAX_SELECTORS} different selectors in a namespace`;
    [listener.fault, listener.from] = [{ reason: 'Invalid', message }, 'Same'];
  }
  const selected = new Map<Listener, ReadonlySet<string>>();
  const read = async ([labels, same]: [string, Listener[]]): Promise<void> => {
    const selector = { labels: JSON.parse(labels), fields: [] };
    const records = await reader.list({ prefix: NAMESPACES, selector, keysOnly: true });
    const names = new Set(records.map(({ key }) => key.slice(NAMESPACES.length)));
    for (const listener of same) selected.set(listener, names);
  };
  await Promise.all([...selectors].slice(0, MAX_SELECTORS).map(read));
  return admitting(home, selected);
}

export async function readParents(reader: RecordReader, kinds: GatewayKinds, namespace: string): Promise<Parents> {
  const [records, classRecords] = await Promise.all([
    listKind(reader, kinds, 'gateways', namespace),
    listKind(reader, kinds, 'gatewayclasses'),
  ]);
  const [gateways, others] = [new Map<string, GatewaySpec>(), new Map<string, string | undefined>()];
  reader.compute(() => {
    const classes = new Map(records.length > 0 ? classRecords.map(decoded).map((one) => [one.metadata.name, one]) : []);
    for (const gateway of records.values().map(decoded)) {
      const [name, className] = [gateway.metadata.name!, text(at(gateway, 'spec', 'gatewayClassName'))];
      const installed = classes.get(className);
      if (isEdgeGatewayClass(className, installed)) gateways.set(name, readGateway(gateway, installed));
      else others.set(name, installed ? undefined : className);
    }
  });
  const listeners = [...gateways.values()].flatMap((one) => one.listeners);
  const builtIn = [gateways, others].some((all) => all.has(BUILT_IN_PARENT)) ? undefined : builtInParent(namespace);
  return { gateways, others, builtIn, admits: await readAdmitted(reader, namespace, listeners) };
}

/** Whether a stored object may refer to a namespace. It decodes nothing. */
const mentions = ({ value }: StoredRecord, namespace: string): boolean =>
  Buffer.from(value.buffer, value.byteOffset, value.length).includes(`"namespace":"${namespace}"`);

/** Those that may admit the routes of other namespaces. */
export const sharedListeners = ({ gateways }: Parents): Listener[] =>
  [...gateways.values()].flatMap((one) => (one.isShared && !one.fault ? one.listeners : []));

/** A route of a namespace that is not admitted counts for no limit, so it cannot close the Gateway. */
async function readForeign(
  reader: RecordReader,
  { rows }: GatewayKinds,
  home: string,
  parents: Parents,
): Promise<StoredRecord[]> {
  const [row, listeners] = [rows.get('httproutes'), sharedListeners(parents)];
  if (row === undefined || listeners.length === 0) return [];
  return reader.list({ prefix: prefixOf(row), keeps: foreignFilter(home, listeners, parents.admits) });
}

const foreignFilter =
  (home: string, listeners: Listener[], admits: Parents['admits']) =>
  (record: StoredRecord): boolean => {
    const namespace = namespaceIn(record.key);
    return namespace !== home && mentions(record, home) && listeners.some((one) => admits(one, namespace));
  };

const byPrecedence = ({ spec: a }: AttachedRoute, { spec: b }: AttachedRoute): number =>
  Number(!a.createdAt) - Number(!b.createdAt) ||
  compareText(a.createdAt, b.createdAt) ||
  compareText(`${a.namespace}/${a.name}`, `${b.namespace}/${b.name}`);

export const attachTo = (
  parents: Parents,
  gateway: GatewaySpec,
  ref: ParentRef,
  spec: Pick<RouteSpec, 'namespace' | 'hosts'>,
): ReturnType<typeof attach> =>
  attach(gateway, ref, spec.hosts, (listener) => parents.admits(listener, spec.namespace));

/** `known`: its parents, if the caller has read them. */
export async function readAttached(
  reader: RecordReader,
  kinds: GatewayKinds,
  namespace: string,
  known?: Parents,
): Promise<Attached> {
  const [parents, own] = await Promise.all([
    known ?? readParents(reader, kinds, namespace),
    listKind(reader, kinds, 'httproutes', namespace),
  ]);
  const foreign = await readForeign(reader, kinds, namespace, parents);
  const meter = newPatternMeter();
  let bytes = 0;
  const attachedOf = (route: KubeObject): AttachedRoute | [] => {
    const refs = parentRefsOf(route).filter(
      (ref) => (ref.namespace ?? route.metadata.namespace) === namespace && parentNamed(parents, ref.name),
    );
    if (refs.length === 0) return [];
    const spec = readRoute(route, meter);
    const all = refs.flatMap((ref) => {
      const gateway = parentNamed(parents, ref.name)!;
      const result = attachTo(parents, gateway, ref, spec);
      return Array.isArray(result) ? result.map((one) => ({ ...one, gateway })) : [];
    });
    if (all.length === 0) return [];
    bytes += JSON.stringify(route.spec).length;
    if (bytes > MAX_SPEC_BYTES) throw tooLarge(`the specs of its HTTPRoutes exceed ${MAX_SPEC_BYTES >> 20} MiB`);
    return { spec, parents: [...new Map(all.map((one) => [one.listener, one])).values()] };
  };
  const routes = reader.compute(() => {
    const { steps } = meter;
    const all = [...own, ...foreign].flatMap((record) => temporary(() => attachedOf(decoded(record))));
    spend(steps - Math.max(0, meter.steps));
    return all.sort(byPrecedence);
  });
  return { gateways: parents.gateways, routes, bytes };
}
