import { PAGE_BYTES, requestAfter } from '../../keyspace/shared/pages.ts';
import type { KeyspaceView, PolicyView } from '../../keyspace/shared/view.ts';
import {
  type AggregatedVersion,
  aggregatedVersion,
  isAggregated,
  type LocalVersion,
  localVersion,
} from '../../machinery/api/api-service.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { parseTree } from '../../machinery/codec/json/json.ts';
import {
  FIRST_GENERATION,
  GENERATION_KEY,
  type Generation,
  parseGeneration,
} from '../../protocol/services/loops-generation.ts';
import { EPOCH_KEY, type Epoch, FIRST_EPOCH, parseEpoch } from '../../protocol/storage/epoch.ts';
import {
  isPolicyKey,
  type Keyspace,
  type ListRequest,
  type Operation,
  PLAIN_META,
  POLICY_PREFIXES,
  type ProposeResult,
  type Revision,
  SETTINGS_KEY,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { heapSize } from '../../util/heap-size.ts';
import { isolateMemory } from '../../util/memory-budget.ts';
import { type AdmissionPolicies, admissionPolicies, isAdmissionPolicy } from './admission-policies.ts';
import { customResources, poolDefinition } from './custom-resources.ts';
import { sharedRbacEntry } from './default-rbac.ts';
import { FlowIndex, flowEntry } from './flow-schemas.ts';
import { CREDENTIALS_PREFIX, type IssuedCredential, parseCredential } from './issued-credentials.ts';
import { AGENTS_PREFIX, type NodeAgent, parseAgent } from './node-agents.ts';
import { quotaOfMark } from './quota-marks.ts';
import { indexBytes, type RbacEntry, RbacIndex, rbacEntry } from './rbac-index.ts';
import { SharedLoads } from './shared-loads.ts';
import { TenantCache } from './tenant-cache.ts';

/** The parts of a bundle that are made of policy records. */
interface Parts {
  readonly rbac: RbacIndex;
  /** Rows of served custom resources, by `group/version` and then plural name, like `builtins`. */
  readonly resources: ReadonlyMap<string, ReadonlyMap<string, Resource>>;
  /** Group versions that other API servers serve, by `group/version`. */
  readonly aggregated: ReadonlyMap<string, AggregatedVersion>;
  readonly localVersions: readonly LocalVersion[];
  /** Limit ranges, by namespace. */
  readonly limitRanges: ReadonlyMap<string, readonly KubeObject[]>;
  /** Names of the quotas that may count something, by namespace: their records are read at need. */
  readonly quotas: ReadonlyMap<string, readonly string[]>;
  /** By id. */
  readonly credentials: ReadonlyMap<string, IssuedCredential>;
  /** By node name. */
  readonly agents: ReadonlyMap<string, NodeAgent>;
  readonly admission: AdmissionPolicies;
  /** Flow schemas and priority levels. */
  readonly flows: FlowIndex;
  /** The stored settings, still encrypted; undefined if the cluster has no record. */
  readonly settings: StoredRecord | undefined;
  readonly epoch: Epoch;
  /** Of the controllers. */
  readonly generation: Generation;
}

/** What a record gives to the part that it belongs to. */
interface Shares {
  rbac: RbacEntry;
  resources: Resource[];
  aggregated: AggregatedVersion;
  localVersions: LocalVersion;
  limitRanges: KubeObject;
  quotas: { namespace: string; name: string };
  credentials: IssuedCredential;
  agents: NodeAgent;
  admission: KubeObject;
  flows: NonNullable<ReturnType<typeof flowEntry>>;
  settings: StoredRecord;
  epoch: Epoch;
  generation: Generation;
}

type Part = keyof Parts;

/** Makes each part of the shares in it, which are in the order of their keys. */
const makers: { [P in Part]: (shares: Shares[P][]) => Parts[P] } = {
  rbac: (entries) => new RbacIndex(entries),
  resources: byGroupVersion,
  aggregated: (versions) => new Map(versions.map((version) => [version.groupVersion, version])),
  localVersions: (versions) => versions,
  limitRanges: (limits) => Map.groupBy(limits, ({ metadata }) => metadata.namespace ?? ''),
  quotas: (quotas) =>
    new Map(
      [...Map.groupBy(quotas, ({ namespace }) => namespace)].map(([namespace, own]) => [
        namespace,
        own.map(({ name }) => name),
      ]),
    ),
  credentials: (issued) => new Map(issued.map((credential) => [credential.id, credential])),
  agents: (agents) => new Map(agents.map((agent) => [agent.name, agent])),
  admission: admissionPolicies,
  flows: (entries) => new FlowIndex(entries),
  settings: ([record]) => record,
  epoch: ([epoch]) => epoch ?? FIRST_EPOCH,
  generation: ([generation]) => generation ?? FIRST_GENERATION,
};

/** What one policy record compiles to; kept between loads while its modRevision stays. */
interface Compiled {
  modRevision: Revision;
  bytes: number;
  /** Whether all tenants use the same copy. */
  pooled?: boolean;
  part: Part;
  /** None where the record has no effect. */
  share?: Shares[Part] | undefined;
}

/** A tenant's policy objects, compiled. Immutable; `revision` is the policy revision that it was built from. */
export interface PolicyBundle extends Parts {
  readonly revision: Revision;
  /** By key, in key order. */
  readonly compiled: ReadonlyMap<string, Compiled>;
}

/** Estimated memory for each byte of an admission policy's JSON. Compiled expressions are in a cache of their own. */
const ADMISSION_EXPANSION = 16;
const RECORD_OVERHEAD = 200;
/** A tenant with APIs of its own has its own discovery documents, which live as long as its bundle. */
const CATALOG_BYTES = 64 << 10;

interface Cached {
  bundle: PolicyBundle;
  /** The highest policy revision that any answer of this isolate has carried. */
  seen: Revision;
}

/**
 * The isolate's compiled policy bundles, by tenant: the one piece of module state that requests share. Isolates cannot
 * run informers, so every keyspace answer carries the policy revision in force, and a bundle is only trusted for an
 * answer whose policy revision it was built from (see guard.ts). Holds values only, never a promise.
 */
const cache = new TenantCache<Cached>(isolateMemory);

const loading = new SharedLoads<TenantUid>();

const decoder = new TextDecoder();

export async function compile(record: StoredRecord): Promise<Compiled> {
  const { part, share, pooled, bytes = heapSize(share) } = await shareOf(record);
  return { modRevision: record.modRevision, bytes: RECORD_OVERHEAD + bytes, part, share, pooled };
}

function parseRecord({ value }: StoredRecord): JsonObject {
  const text = decoder.decode(value);
  const object = parseTree(text) as JsonObject;
  // For such text the parser is not the native one, and its strings are slices that keep the whole text alive.
  return /\d{16}|\\u[dD]/.test(text) ? structuredClone(object) : object;
}

type Share = Pick<Compiled, 'part' | 'share' | 'pooled'> & { bytes?: number };

async function shareOf(record: StoredRecord): Promise<Share> {
  const { key } = record;
  if (key === SETTINGS_KEY)
    return { part: 'settings', share: { ...record, value: record.value.slice(), meta: PLAIN_META } };
  if (key === EPOCH_KEY) return { part: 'epoch', share: parseEpoch(record) };
  if (key === GENERATION_KEY) return { part: 'generation', share: parseGeneration(record) };
  const quota = quotaOfMark(key);
  if (quota !== undefined) return { part: 'quotas', share: quota };
  if (key.startsWith(CREDENTIALS_PREFIX)) return { part: 'credentials', share: parseCredential(record) };
  if (key.startsWith(AGENTS_PREFIX)) return { part: 'agents', share: parseAgent(record) };
  // Earlier releases let a CRD store its objects under a built-in prefix, with any kind.
  if (record.meta.tag.schema !== 0) return { part: 'rbac', share: undefined };
  const object = parseRecord(record);
  if (object.kind === 'CustomResourceDefinition') {
    // At least its JSON, which is read at each load and written out in OpenAPI documents.
    const bytes = Math.max(poolDefinition(object), record.value.length);
    return { part: 'resources', share: await customResources(object), bytes };
  }
  if (object.kind === 'LimitRange') return { part: 'limitRanges', share: object as KubeObject };
  if (object.kind === 'APIService') {
    if (isAggregated(object)) return { part: 'aggregated', share: aggregatedVersion(object as KubeObject) };
    return { part: 'localVersions', share: localVersion(object as KubeObject) };
  }
  if (isAdmissionPolicy(object.kind))
    return { part: 'admission', share: object as KubeObject, bytes: ADMISSION_EXPANSION * record.value.length };
  const flow = flowEntry(object);
  // Measured by its spec, since the entry holds its subjects in closures.
  if (flow !== undefined) return { part: 'flows', share: flow, bytes: heapSize(object.spec) };
  const entry = rbacEntry(object);
  const shared = entry && sharedRbacEntry(object as KubeObject, entry);
  return {
    part: 'rbac',
    share: shared ?? entry,
    pooled: shared !== undefined,
    bytes: heapSize(entry) + indexBytes(entry),
  };
}

/**
 * Compiles one prefix page by page; the policy revision is the first page's, so never too new. It does not queue for memory,
 * because requests wait for the policy while they hold pages.
 */
async function compileAll(keyspace: Keyspace, prefix: string, previous: PolicyBundle | undefined) {
  const entries: [string, Compiled][] = [];
  let request: ListRequest | undefined = {
    prefix,
    limit: 0,
    maxBytes: PAGE_BYTES,
    consistency: { type: 'linearizable' },
  };
  let policyRevision: Revision | undefined;
  do {
    const page = await keyspace.list(request);
    policyRevision ??= page.policyRevision;
    for (const record of page.records) {
      const known = previous?.compiled.get(record.key);
      entries.push([record.key, known?.modRevision === record.modRevision ? known : await compile(record)]);
    }
    request = requestAfter(request, page);
  } while (request !== undefined);
  return { entries, policyRevision };
}

/** Reads the whole policy. What is known from `previous` is not compiled again. */
async function loadAll(keyspace: PolicyView, previous: PolicyBundle | undefined): Promise<PolicyBundle> {
  const lists = await Promise.all(POLICY_PREFIXES.map((prefix) => compileAll(keyspace.records, prefix, previous)));
  const compiled = new Map(lists.flatMap(({ entries }) => entries));
  return build(Math.min(...lists.map(({ policyRevision }) => policyRevision)), compiled);
}

/** Reads what changed since `previous`, and makes the parts anew that it belongs to. */
async function load(keyspace: PolicyView, previous: PolicyBundle): Promise<PolicyBundle> {
  let changes = await keyspace.policy.policyChanges(previous.revision);
  if (changes.revision <= previous.revision) return previous;
  const compiled = new Map(previous.compiled);
  const touched = new Set<Part>();
  for (;;) {
    if (changes.changed === undefined) return loadAll(keyspace, previous);
    await applyChanges(compiled, touched, changes.changed);
    if (!changes.more) return build(changes.revision, inOrder(compiled), previous, touched);
    changes = await keyspace.policy.policyChanges(changes.revision);
  }
}

async function applyChanges(
  compiled: Map<string, Compiled>,
  touched: Set<Part>,
  changed: ReadonlyMap<string, StoredRecord | undefined>,
): Promise<void> {
  for (const [key, record] of changed) {
    const before = compiled.get(key);
    const after = record && (await compile(record));
    if (after === undefined) compiled.delete(key);
    else compiled.set(key, after);
    for (const entry of [before, after]) if (entry !== undefined) touched.add(entry.part);
  }
}

/** The bundle after a batch. Without the `revisions` of its commit, the result is a projection and must not be cached. */
export async function withOperations(
  bundle: PolicyBundle,
  operations: readonly Operation[],
  revisions: readonly Revision[] = [],
): Promise<PolicyBundle> {
  const changed = new Map<string, StoredRecord | undefined>();
  let { revision } = bundle;
  for (const [i, operation] of operations.entries()) {
    if (operation.type === 'done' || !isPolicyKey(operation.key)) continue;
    const { key } = operation;
    if (operation.type === 'delete' && !bundle.compiled.has(key) && !changed.has(key)) continue;
    revision = revisions[i] ?? revision;
    changed.set(key, operation.type === 'put' ? { ...operation, createRevision: 0, modRevision: revision } : undefined);
  }
  const [compiled, touched] = [new Map(bundle.compiled), new Set<Part>()];
  await applyChanges(compiled, touched, changed);
  return build(revision, inOrder(compiled), bundle, touched);
}

/** Advances the cache without a read, by a batch that committed on condition that `base` was in force. */
export async function noteCommitted(
  tenant: TenantUid,
  base: PolicyBundle,
  operations: readonly Operation[],
  { revisions }: Extract<ProposeResult, { ok: true }>,
): Promise<void> {
  store(tenant, await withOperations(base, operations, revisions));
}

const inOrder = (compiled: Map<string, Compiled>) =>
  new Map([...compiled].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)));

function byGroupVersion(definitions: Resource[][]): Parts['resources'] {
  const resources = new Map<string, Map<string, Resource>>();
  for (const row of definitions.flat()) {
    const rows = resources.get(row.groupVersion) ?? new Map<string, Resource>();
    resources.set(row.groupVersion, rows.set(row.resource, row));
  }
  return resources;
}

/** Parts that are not `touched` are taken from `previous`. */
function build(
  revision: Revision,
  compiled: ReadonlyMap<string, Compiled>,
  previous?: PolicyBundle,
  touched?: ReadonlySet<Part>,
): PolicyBundle {
  const part = <P extends Part>(name: P): Parts[P] => {
    if (previous !== undefined && !touched?.has(name)) return previous[name];
    const shares: Shares[P][] = [];
    for (const entry of compiled.values())
      if (entry.part === name && entry.share !== undefined) shares.push(entry.share as Shares[P]);
    return makers[name](shares);
  };
  return {
    revision,
    compiled,
    rbac: part('rbac'),
    resources: part('resources'),
    aggregated: part('aggregated'),
    localVersions: part('localVersions'),
    flows: part('flows'),
    limitRanges: part('limitRanges'),
    quotas: part('quotas'),
    credentials: part('credentials'),
    agents: part('agents'),
    admission: part('admission'),
    settings: part('settings'),
    epoch: part('epoch'),
    generation: part('generation'),
  };
}

/**
 * The tenant's bundle, at least as new as every policy revision that this isolate has seen; costs a round trip only on
 * the first use and after the policy moved. Another isolate may have moved it since: see {@link RequestPolicy}.
 */
export async function policyFor(tenant: TenantUid, keyspace: KeyspaceView): Promise<PolicyBundle> {
  const cached = cache.get(tenant);
  if (cached !== undefined && cached.seen <= cached.bundle.revision) return cached.bundle;
  return policyAsOf(tenant, keyspace, cached?.seen ?? 0);
}

/** The tenant's bundle at `revision` or later, reloaded where the cached one is older. */
export async function policyAsOf(tenant: TenantUid, keyspace: KeyspaceView, revision: Revision): Promise<PolicyBundle> {
  const cached = (): PolicyBundle | undefined => {
    const bundle = cache.get(tenant)?.bundle;
    return bundle !== undefined && bundle.revision >= revision ? bundle : undefined;
  };
  // It needs no quorum as a rule: every later response says whether the bundle is still in force.
  return loading.get(tenant, cached, async () => {
    const bundle = await passivePolicy(tenant, keyspace);
    return bundle.revision >= revision ? bundle : currentPolicy(tenant, keyspace);
  });
}

/** The bundle that one replica has applied, normally the leader. Does not wake an idle cluster. */
export function passivePolicy(tenant: TenantUid, keyspace: KeyspaceView): Promise<PolicyBundle> {
  return currentPolicy(tenant, keyspace.passive);
}

/** The tenant's bundle as a quorum confirms it to be in force: always a round trip, which brings what has changed. */
export async function currentPolicy(tenant: TenantUid, keyspace: PolicyView): Promise<PolicyBundle> {
  const cached = cache.get(tenant);
  const loaded = await (cached === undefined ? loadAll(keyspace, undefined) : load(keyspace, cached.bundle));
  return store(tenant, loaded);
}

/** Caches a bundle unless a newer one is cached, and returns the newer. */
function store(tenant: TenantUid, loaded: PolicyBundle): PolicyBundle {
  const latest = cache.get(tenant);
  if (latest !== undefined && latest.bundle.revision >= loaded.revision) return latest.bundle;
  let bytes = loaded.resources.size + loaded.aggregated.size > 0 ? CATALOG_BYTES : 0;
  for (const entry of loaded.compiled.values()) bytes += entry.pooled ? RECORD_OVERHEAD : entry.bytes;
  cache.set(tenant, { bundle: loaded, seen: Math.max(loaded.revision, latest?.seen ?? 0) }, bytes);
  return loaded;
}

/** Notes a policy revision that an answer carried, so that the next request starts from it. */
export function notePolicyRevision(tenant: TenantUid, revision: Revision): void {
  const cached = cache.get(tenant);
  if (cached !== undefined && revision > cached.seen) cached.seen = revision;
}

export const cachedGeneration = (tenant: TenantUid): number | undefined => cache.get(tenant)?.bundle.generation.number;

/** Forgets a tenant's bundle (a deleted tenant; tests). */
export function forgetPolicy(tenant: TenantUid): void {
  cache.delete(tenant);
}
