/**
 * The Worker's interface to storage. `src/keyspace/client/client.ts` implements it over the Durable Objects, and
 * `test/support/memory-keyspace.ts` in memory.
 */
import type { LOOPS } from '../services/control-loops.ts';

/** A shard's revision: an integer below 2^53, one for each put or delete; it is the resourceVersion. */
export type Revision = number;

/** Where the Worker may cut and splice a stored JSON value without parsing it. */
export interface ValueTag {
  /** apiVersion that the value was encoded in, for example `apps/v1`. */
  storageVersion: string;
  /** Generation of the schema it was written under: 0 for built-ins, the CRD's generation for custom resources. */
  schema: number;
  /** Bytes `[1, typeMetaEnd)` of the value are `"kind":…,"apiVersion":…,`; list items of built-ins leave them out. */
  typeMetaEnd: number;
  /** Byte offset inside metadata at which `"resourceVersion":"N",` is spliced in; another member follows. */
  resourceVersionAt: number;
  /** Lengths of the value in protobuf; see `codec/protobuf/stored.ts`. Older records have none. */
  sizes?: number[];
}

/** What replicas filter and index by without parsing the value. The Worker extracts it at write time. */
export interface RecordMeta {
  labels: Record<string, string>;
  /** Selectable fields with their values, `metadata.name` and `metadata.namespace` included. */
  fields: Record<string, string>;
  /** Index terms: `owner:UID`, `uid:UID` (of namespaces), `node:NAME`, `ref:secret/ns/name` … */
  terms: string[];
  tag: ValueTag;
}

export interface StoredRecord {
  key: string;
  /** UTF-8 JSON of the object in its storage version, without resourceVersion. */
  value: Uint8Array;
  meta: RecordMeta;
  createRevision: Revision;
  modRevision: Revision;
}

/** A precondition of a batch, decided by the state machine at apply. */
export type Condition =
  | { type: 'absent'; key: string }
  | { type: 'exists'; key: string }
  | { type: 'revision'; key: string; revision: Revision }
  /** The record exists and its stored selectable field has that value, for example a namespace's `status.phase`. */
  | { type: 'field'; key: string; field: string; value: string }
  /**
   * Decided by the leader before it proposes, for what was read `nearby`: the record still has this revision (0: none), or
   * nothing below a prefix that ends in `/` has changed since it. A batch of only these is checked and not proposed.
   */
  | { type: 'unchanged'; key: string; revision: Revision };

export type Operation =
  | { type: 'put'; key: string; value: Uint8Array; meta: RecordMeta; ttlSeconds?: number; work?: WorkItem[] }
  | { type: 'delete'; key: string; work?: WorkItem[] }
  | Compaction
  /** Takes a finished item out of the outbox of the control loops. */
  | { type: 'done'; id: number };

/**
 * Drops the history of the shard that holds `key`, after the rest of the batch. With `advanceTo` the revision first rises
 * to at least that, and by at least one, so that every watch ends as compacted.
 */
export interface Compaction {
  type: 'compact';
  key: string;
  advanceTo?: Revision;
  /** For a bulk copy, which repeats a batch that fails halfway and is fenced by its condition in `main`. */
  everyShard?: true;
}

export const keysOf = ({ operations }: Batch): string[] =>
  operations.flatMap((each) => ('key' in each ? each.key : []));

export const compactEveryShard = (advanceTo?: Revision): Compaction => ({
  type: 'compact',
  key: REGISTRY_PREFIX,
  advanceTo,
  everyShard: true,
});

/** An outbox row for the control loops, written in the same apply as its cause. */
export interface WorkItem {
  loop: (typeof LOOPS)[number];
  /** What to look at, for example a key or a uid; meaning is the loop's. */
  item: string;
  /** Only written when some record carries this index term at that moment (a deleted owner without dependents makes no work). */
  ifTerm?: string;
}

/** Tells whether a request's deadline has passed. */
export type Deadline = () => boolean;

export interface Batch {
  conditions: Condition[];
  operations: Operation[];
  /** Asks for the replaced records. Without it, the elements of the result's `previous` may all be undefined. */
  returnsPrevious?: true | undefined;
  /** Of the requests that wait for it; see `write-deadline.ts`. */
  deadlines?: readonly Deadline[] | undefined;
}

export type ProposeResult<Failed = Condition> =
  /** `revisions[i]` belongs to `operations[i]`; `previous[i]` is the record that a delete or put replaced. */
  | { ok: true; revisions: Revision[]; previous: (StoredRecord | undefined)[]; policyRevision: Revision }
  /**
   * `failed` is the first condition that did not hold, as the object that the batch contains; `current` is the record at
   * its key now. With `aborted` it was not evaluated: the batch failed together with another request's.
   */
  | { ok: false; failed: Failed; current: StoredRecord | undefined; policyRevision: Revision; aborted?: true }
  /** The batch was decided under an older policy revision than is in force: retry. Nothing was written. */
  | { ok: false; policyMoved: true; policyRevision: Revision };

/**
 * How fresh a read must be.
 * - `linearizable`: ReadIndex, confirmed by a quorum round that began after the read arrived.
 * - `any`: whatever the nearest replica has applied (resourceVersion=0).
 * - `leader`: what the leader has applied, unconfirmed. Only for values whose use is guarded by a condition.
 * - `lock`: as `leader`, and takes an advisory lock on the first key until the next proposal or read, for at most 1 s.
 * - `cached`: the isolate's cached record or a nearby follower's will do. The caller must commit on condition that it
 *   is current, or confirm it if it writes nothing. `unlessNearby` prefers a nearby replica to the cache.
 * - `notOlderThan`: some state at or after that revision; throws {@link FutureRevisionError} after 3 s.
 * - `exact`: the state at exactly that revision (lists only); throws {@link CompactedError} when history is gone.
 * - `nearby`: the revision is known to be committed and the request is authorized, so the nearest replica may serve it.
 *   With `leader`, a nearby follower may serve it, and the result then says so.
 */
export type Consistency =
  | { type: 'linearizable' }
  | { type: 'any' }
  | { type: 'leader' | 'lock'; cached?: true | 'unlessNearby'; nearby?: true }
  | { type: 'notOlderThan'; revision: Revision; nearby?: true }
  | { type: 'exact'; revision: Revision; nearby?: true };

export const isUnconfirmed = ({ type }: Consistency): boolean => type === 'leader' || type === 'lock';

/** One requirement of a label or field selector; all must hold. */
export type Requirement =
  | { op: 'in' | 'notIn'; key: string; values: string[] }
  | { op: 'exists' | 'notExists'; key: string }
  | { op: 'gt' | 'lt'; key: string; value: number };

export interface Selector {
  /** `notIn` also holds for records without the key, as for labels in Kubernetes. */
  labels: Requirement[];
  /** Only `in` and `notIn`; an absent field counts as the empty string. */
  fields: Requirement[];
}

export interface GetResult {
  records: (StoredRecord | undefined)[];
  revision: Revision;
  policyRevision: Revision;
  /** A follower served it in place of the leader, unconfirmed. */
  nearby?: true;
}

export interface PolicyChanges {
  /** The result includes all changes up to this policy revision. */
  revision: Revision;
  /** Whether there are later ones already. */
  more: boolean;
  /** The current records of the changed keys, undefined if deleted. Absent if the replica lacks that history. */
  changed?: ReadonlyMap<string, StoredRecord | undefined>;
}

/** The state of a list that a reader has. Revision 0 stands for none. */
export interface Since {
  revision: Revision;
  /** How many records it has, by which the replica judges whether the changes are cheaper than the list. */
  records: number;
  /**
   * Key prefixes. Other changed keys count as not matching, and the page is empty if it cannot have the changes. Older
   * replicas ignore it.
   */
  valuesOf?: readonly string[] | undefined;
}

export interface ListRequest {
  /** Key prefix, ending in `/`. */
  prefix: string;
  /** Leaves out the keys of other shards, so that all pages have one revision. */
  mainOnly?: boolean;
  /** Page start: only keys strictly greater. */
  after?: string;
  /** Most records wanted; 0 means no limit (a page may still end at about 4 MiB of values). */
  limit: number;
  /** Only a page's first record may exceed this size. At most 4 MiB; older replicas always use 4 MiB. */
  maxBytes?: number;
  consistency: Consistency;
  selector?: Selector;
  /** Only records that carry this index term. */
  term?: string;
  /** Only keys and mod revisions are returned; the rest of each record is empty. */
  keysOnly?: boolean;
  /** With `keysOnly`: records keep their tag. Older replicas ignore it. */
  withTags?: boolean;
  /** The caller has cached this page at that revision, and accepts `unchanged` in its place. Not with `exact`. */
  known?: Revision;
  /** Identifies a long read with `exact`, whose revision is not compacted until its last page. Older replicas ignore it. */
  pin?: number;
  /**
   * Asks for only the records that changed since; see {@link ListPage.removed}. Any page may be an ordinary one instead:
   * after a compaction, from older replicas, and with `exact` or a limit. It may have only the keys and revisions of the
   * records that have not changed.
   */
  since?: Since;
}

export interface ListPage {
  records: StoredRecord[];
  /** The revision of the snapshot; ask for the next page with `exact` and this. */
  revision: Revision;
  policyRevision: Revision;
  /** Whether matching records may follow the last one. If so, the page is not empty. */
  more: boolean;
  /** Records after this page. Counted only if it ended at its limit, and without a selector or term. */
  remaining?: number;
  /** As in {@link GetResult}. */
  nearby?: true | undefined;
  /** The page is the one that was `known`; its records are left out. */
  unchanged?: true;
  /** Present if `records` has only those that changed `since`: the changed keys that are deleted or do not match. */
  removed?: string[];
  /** This page's encoded responses, by format. Present if other requests may share the page. */
  responses?: Map<string, EncodedResponse>;
}

/** A response body, and its gzip once a client has asked for that. */
export interface EncodedResponse {
  body: Uint8Array;
  /** For a shared body: all that it was made from, besides its format. */
  inputs?: string;
  gzip?: Uint8Array;
}

export interface WatchRequest {
  /** Key prefix ending in `/`, or one whole key. */
  prefix: string;
  selector?: Selector;
  /**
   * `after`: events with a revision greater than this, from history; {@link CompactedError} comes as an event.
   * `initial`: first the state as `added` events in key order, then `synced`, then events after it.
   * `now`: events after the present revision only.
   */
  start:
    | { type: 'after'; revision: Revision }
    | { type: 'initial'; consistency: Consistency }
    | { type: 'now'; consistency: Consistency };
}

export type WatchEvent =
  /** `record.modRevision` is the event's revision; a `deleted` record carries the last state that matched. */
  | { type: 'added' | 'modified' | 'deleted'; record: StoredRecord }
  /** The initial state is complete as of this revision. */
  | { type: 'synced'; revision: Revision }
  /** Nothing up to this revision is missing (a basis for bookmarks). */
  | { type: 'progress'; revision: Revision }
  /** History is gone (410); the stream ends after it. */
  | { type: 'compacted'; revision: Revision }
  /** What was asked for is not there yet, only this revision; the stream ends after it. */
  | { type: 'future'; revision: Revision };

export interface WatchStream {
  /** The next events in order, at least one; `undefined` once closed. Taking them gives credit back to the replica. */
  next(): Promise<WatchEvent[] | undefined>;
  /** Asks for a `progress` event: it comes through {@link next} once the stream has everything. */
  progress(): void;
  /** Closes the socket to the replica. Idempotent. */
  close(): void;
}

/** One shard as its client sees it. Every method may throw the errors below. */
export interface Keyspace {
  get(keys: string[], consistency: Consistency): Promise<GetResult>;
  list(request: ListRequest): Promise<ListPage>;
  /** `policyRevision`: the revision that the decision was made under; left out, no check is made (bootstrap, loops). */
  propose(batch: Batch, policyRevision?: Revision): Promise<ProposeResult>;
  watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream>;
}

export interface PolicyReader {
  /** The policy revision in force, confirmed by a quorum. */
  policyRevision(): Promise<Revision>;
  /** What changed in the policy after a policy revision, confirmed by a quorum; a page of about 4 MiB of it. */
  policyChanges(after: Revision): Promise<PolicyChanges>;
}

export interface Outbox {
  /**
   * Work for the control loops, oldest first. A quorum confirms it, unless any state from `notOlderThan` on will do.
   * `after` skips the rows up to that id. It is a hint: confirmed reads and replicas of 0.2.0 ignore it.
   */
  work(
    limit: number,
    notOlderThan?: Revision,
    after?: number,
  ): Promise<{ id: number; loop: WorkItem['loop']; item: string }[]>;
}

/** Everything that a cluster's replicas serve. */
export interface Store extends Keyspace, PolicyReader, Outbox {}

/** All API objects. */
export const REGISTRY_PREFIX = '/registry/';
export const EVENTS_PREFIX = '/registry/events/';
export const LEASES_PREFIX = '/registry/leases/';
/** An uploaded snapshot. It is encrypted like Secrets, and counts against the storage quota. */
export const STAGING_PREFIX = '/gunwale/encrypted/restore/';

export const SETTINGS_PREFIX = '/gunwale/settings/';
/** A cluster's encrypted settings and keys. Outside `/registry/`, so no API path leads to it. */
export const SETTINGS_KEY = `${SETTINGS_PREFIX}cluster`;

/** Metadata of a record that is not an API object. */
export const PLAIN_META: RecordMeta = {
  labels: {},
  fields: {},
  terms: [],
  tag: { storageVersion: '', schema: 0, typeMetaEnd: 0, resourceVersionAt: 0 },
};

/** Key prefixes whose records are policy: a put or delete below one moves the policy revision. */
export const POLICY_PREFIXES = [
  '/registry/roles/',
  '/registry/rolebindings/',
  '/registry/clusterroles/',
  '/registry/clusterrolebindings/',
  '/registry/apiextensions.k8s.io/customresourcedefinitions/',
  '/registry/apiregistration.k8s.io/apiservices/',
  '/registry/flowschemas/',
  '/registry/prioritylevelconfigurations/',
  '/registry/limitranges/',
  '/registry/quotas-in-force/',
  '/registry/validatingadmissionpolicies/',
  '/registry/validatingadmissionpolicybindings/',
  '/registry/mutatingadmissionpolicies/',
  '/registry/mutatingadmissionpolicybindings/',
  '/registry/validatingwebhookconfigurations/',
  '/registry/mutatingwebhookconfigurations/',
  SETTINGS_PREFIX,
] as const;

/** In a shard beside `main`, the record of the oldest policy revision of `main` under which writes are accepted. */
export const POLICY_FLOOR_KEY = '/shard/policy-floor';

/** Whether a put or delete of a key moves its shard's policy revision. */
export const isPolicyKey = (key: string): boolean =>
  key === POLICY_FLOOR_KEY || POLICY_PREFIXES.some((prefix) => key.startsWith(prefix));

/** The revision asked for has been compacted away: 410 Expired. */
export class CompactedError extends Error {
  readonly compacted: Revision;
  constructor(compacted: Revision) {
    super(`revision compacted at ${compacted}`);
    this.compacted = compacted;
  }
}

/** The revision asked for lies ahead of the shard and did not arrive in time: 504 with cause ResourceVersionTooLarge. */
export class FutureRevisionError extends Error {
  readonly requested: Revision;
  readonly current: Revision;
  constructor(requested: Revision, current: Revision) {
    super(`revision ${requested} is ahead of ${current}`);
    this.requested = requested;
    this.current = current;
  }
}

/** The proposal may or may not have been committed: 500 or 504 without Retry-After. */
export class OutcomeUnknownError extends Error {}

/** No replica or quorum served a read, or a proposal that was certainly not made. */
export class UnavailableError extends Error {}

export const isUnreachable = (error: unknown): boolean =>
  error instanceof UnavailableError || error instanceof OutcomeUnknownError;

/** The shard has no members yet, and this client may not create it. */
export class ShardAbsentError extends UnavailableError {}

/** The replicas of a shard by id. `missing` are voters without data, and `survivors` any that have some. */
export interface StorageLoss {
  cluster?: string | undefined;
  shard: string;
  missing: readonly number[];
  survivors: readonly number[];
  unreachable: readonly number[];
}

/** Whether no replica can still have the data. */
export const isTotalLoss = ({ survivors, unreachable }: StorageLoss): boolean =>
  survivors.length + unreachable.length === 0;

/** Ends the message of a StorageLostError. Older commands recognize that error by it, so it must not change. */
export const RECOVERY_GUIDE = 'docs/operations.md#recovery';

/** The shard existed, and so many replicas have lost their storage that waiting cannot bring a quorum back. */
export class StorageLostError extends UnavailableError {
  readonly loss: StorageLoss;

  constructor(loss: StorageLoss) {
    const { cluster, shard, missing, unreachable } = loss;
    const flags = `${cluster && cluster !== 'default' ? ` --cluster ${cluster}` : ''}${shard === 'main' ? '' : ` --shard ${shard}`}`;
    const remedy = !isTotalLoss(loss)
      ? `rebuild it from a surviving replica with "gunwale replicas recover${flags}"`
      : shard === 'main'
        ? 'no replica has its data, so restore a snapshot or a backup'
        : `no replica has its data, so suspend the cluster and run "gunwale cluster update ${cluster ?? 'NAME'} --no-shard"`;
    const replicas = `replica${missing.length > 1 ? 's' : ''} ${missing.join(', ')}`;
    const subject = `shard ${shard}${cluster ? ` of cluster ${cluster}` : ''}`;
    const doubt = unreachable.length > 0 ? `, and there is no response from ${unreachable.join(', ')}` : '';
    super(
      `${subject} has no quorum because the storage of ${replicas} is missing${doubt}: ${remedy} (${RECOVERY_GUIDE})`,
    );
    this.loss = loss;
  }
}

/** The request is larger than the keyspace accepts (a value over 3 MiB): 413 or 500. */
export class TooLargeError extends Error {}

/** Queues are full; certainly not proposed: 429 with Retry-After. */
export class OverloadedError extends Error {}

/** The shard has reached its storage quota; certainly not proposed: 500, as with etcd. */
export class NoSpaceError extends Error {}
