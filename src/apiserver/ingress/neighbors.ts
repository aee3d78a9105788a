/**
 * Finds the *neighbors* of an object that is being written: the Ingresses and HTTPRoutes of a table that can change its
 * problems. Its review then reads only those. The edge never uses this.
 */
import type { KubeObject } from '../../machinery/api/object.ts';
import { BUILT_IN_PARENT } from '../../machinery/meta/gateway.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { sum } from '../../util/counts.ts';
import { bytesOf, type Footprint, footprintOf, sharesHost, sharesPath, subjectOf } from './footprints.ts';
import { MAX_SPEC_BYTES, type Parents, sharedListeners } from './gateway/attached.ts';
import { type GatewayKinds, prefixOf } from './gateway/kinds.ts';
import { MAX_NAMESPACES } from './gateway/references.ts';
import { MAX_ROUTE_BYTES, MAX_RULES } from './plan.ts';
import {
  decoded,
  heldBytesOf,
  type Keys,
  namespaceIn,
  type RecordReader,
  selectorOf,
  TooLarge,
} from './route-records.ts';

/** A table with no more objects is read whole, which takes fewer calls. */
export const FEW_OBJECTS = 16;
/** More objects than this are not asked for by name. */
const MAX_NAMED = 256;
const CACHE_BYTES = 6 << 20;

interface Entry extends Footprint {
  key: string;
  modRevision: number;
  bytes: number;
}

/** By the cluster's uid and the key of a record. An entry is used only if a fresh list shows the same revision. */
const cache = new BudgetedCache<string, Entry>(CACHE_BYTES, (entry, key) => bytesOf(entry) + 2 * key.length);

export interface Search {
  reader: RecordReader;
  /** Of the cluster. */
  uid: string;
  kinds: GatewayKinds;
  /** The namespace of the table, and its parents. */
  home: string;
  parents: Parents;
  written: StoredRecord;
}

interface Listed {
  prefix: string;
  /** Without values. */
  records: StoredRecord[];
}

async function listKeys({ reader, written }: Search, prefix: string, wants = (_: string) => true): Promise<Listed> {
  const records: StoredRecord[] = [];
  await reader.scan({ prefix, keysOnly: true }, (record) => {
    if (record.key !== written.key && wants(record.key) && records.push(record) > MAX_RULES) throw new TooLarge();
  });
  return { prefix, records };
}

/** Reads only the records that this isolate has not seen at their revision. */
async function entriesOf({ reader, uid }: Search, { prefix, records }: Listed): Promise<Entry[]> {
  const [entries, unknown] = [[] as Entry[], new Set<string>()];
  const isKnown = ({ key, modRevision }: StoredRecord): boolean => {
    const entry = cache.get(uid + key);
    return entry?.modRevision === modRevision && entries.push(entry) > 0;
  };
  for (const record of records) if (!isKnown(record)) unknown.add(record.key);
  if (unknown.size === 0) return entries;
  await reader.scan({ prefix, ...(unknown.size <= MAX_NAMED && { selector: selectorOf([...unknown]) }) }, (record) => {
    const { key, modRevision } = record;
    // A concurrent review may have read it meanwhile.
    if (!unknown.has(key) || isKnown(record)) return;
    const footprint = reader.compute(() => footprintOf(decoded(record)));
    // A substring keeps the whole text that it was cut from alive.
    const entry = structuredClone({ ...footprint, key, modRevision, bytes: heldBytesOf(record) });
    cache.set(uid + entry.key, entry);
    entries.push(entry);
  });
  return entries;
}

function listTable(search: Search): Promise<Listed[]> {
  const { kinds, home, parents } = search;
  const [row, listeners] = [kinds.rows.get('httproutes'), sharedListeners(parents)];
  const isAdmitted = (key: string): boolean =>
    namespaceIn(key) !== home && listeners.some((one) => parents.admits(one, namespaceIn(key)));
  return Promise.all([
    listKeys(search, `/registry/ingress/${home}/`),
    ...(row ? [listKeys(search, prefixOf(row, home))] : []),
    ...(row && listeners.length > 0 ? [listKeys(search, prefixOf(row), isAdmitted)] : []),
  ]);
}

/** At most this many listeners of the table serve it. An Ingress counts as on one. */
function seatsOf({ home, parents }: Search, { parents: refs }: Footprint): number {
  const countOf = ({ namespace, name, isOneListener }: Footprint['parents'][number]): number => {
    const gateway = namespace === home ? parents.gateways.get(name) : undefined;
    if (gateway) return isOneListener ? 1 : gateway.listeners.length;
    return Number(namespace === home && name === BUILT_IN_PARENT);
  };
  return refs.length === 0 ? 1 : sum(refs.map(countOf));
}

function mayExceedLimits(search: Search, all: Entry[]): boolean {
  const served = all.filter((one) => seatsOf(search, one) > 0);
  const namespaces = new Set([search.home]);
  for (const { namespace, services } of served) {
    namespaces.add(namespace);
    for (const one of services) namespaces.add(one.slice(0, one.indexOf('/')));
  }
  return (
    search.parents.gateways.size + sum(served.map((one) => one.rules * seatsOf(search, one))) > MAX_RULES ||
    sum(served.map(({ specBytes }) => specBytes)) > MAX_SPEC_BYTES ||
    sum(all.map(({ bytes }) => bytes)) > MAX_ROUTE_BYTES ||
    namespaces.size > MAX_NAMESPACES
  );
}

/** An annotation of a Service can protect all paths of the hosts that lead there. */
async function hasWideService(search: Search, users: Entry[]): Promise<boolean> {
  const named = users.flatMap(({ services }) => services).map((one) => `/registry/services/specs/${one}`);
  const check = async ([namespace, keys]: [string, string[]]): Promise<boolean> => {
    const wanted = new Set(keys);
    const listed = await listKeys(search, `/registry/services/specs/${namespace}/`, (key) => wanted.has(key));
    return (await entriesOf(search, listed)).some(({ isWide }) => isWide);
  };
  return (await Promise.all([...Map.groupBy(named, namespaceIn)].map(check))).includes(true);
}

async function neighborsAmong(search: Search, object: KubeObject, lists: Listed[]): Promise<Entry[] | undefined> {
  const { reader, home, parents, written } = search;
  const subject = reader.compute(() => subjectOf(object));
  if (subject.isFarReaching) return undefined;
  const all = (await Promise.all(lists.map((one) => entriesOf(search, one)))).flat();
  const others = all.filter((one) => one.namespace === home || one.parents.some((ref) => ref.namespace === home));
  if (mayExceedLimits(search, [...others, { ...subject, ...written, bytes: heldBytesOf(written) }])) return undefined;
  const isOnGateway = (one: Footprint): boolean =>
    one.parents.some(({ namespace, name }) => namespace === home && parents.gateways.has(name));
  const isBeside = isOnGateway(subject) ? isOnGateway : () => false;
  const near = reader.compute(() => others.filter((one) => sharesHost(subject, one, isBeside(one))));
  if (subject.isWide || near.some(({ isWide }) => isWide)) return near;
  const shapes = new Set<string>();
  const isFirstOfShape = ({ shape }: Entry): boolean => !shapes.has(shape) && shapes.add(shape).size > 0;
  const close = reader.compute(() =>
    near.filter((one) => isFirstOfShape(one) || sharesPath(subject, one, isBeside(one))),
  );
  return close.length === near.length || (await hasWideService(search, near)) ? near : close;
}

/** Undefined if the review must read the whole table, which also tells whether that exceeds a limit. */
export async function findNeighbors(search: Search): Promise<Keys | undefined> {
  const lists = await listTable(search);
  if (sum(lists.map(({ records }) => records.length)) <= FEW_OBJECTS) return undefined;
  const object = search.reader.compute(() => decoded(search.written));
  const neighbors = await neighborsAmong(search, object, lists);
  if (neighbors === undefined || neighbors.length > MAX_NAMED) return undefined;
  const keys = new Set(neighbors.map(({ key }) => key));
  return new Map(
    lists.map(({ prefix, records }) => [prefix, records.flatMap(({ key }) => (keys.has(key) ? key : []))]),
  );
}
