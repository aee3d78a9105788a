import { builtinRow } from '../../apiserver/admission/lookup.ts';
import type { WriteGate } from '../../apiserver/request/client-request.ts';
import { hasFinalizer, isDeleting, protectionIsDue } from '../../apiserver/resources/controlled.ts';
import { collectionPrefix, keyOf } from '../../apiserver/resources/keys.ts';
import { type Query, visitPage } from '../../keyspace/shared/single-page.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { parseTree, stringifyJson } from '../../machinery/codec/json/json.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { pathSegment } from '../../machinery/meta/names.ts';
import { enqueue } from '../../protocol/services/controller-work.ts';
import type { Selector, WorkItem } from '../../protocol/storage/keyspace.ts';
import { failedAs } from './api-error.ts';
import { ApiClient, type Caller, pathOf, unlessMissing } from './connection.ts';
import type { Notes } from './notes.ts';
import type { Outcome } from './outcome.ts';
import type { RunConnection } from './run.ts';
import type { StepMeter } from './step-meter.ts';
import { type Pause, pageByPage } from './task.ts';

const ENQUEUE_BATCH = 500;

export const core = (resource: string): Resource => builtinRow('v1', resource);

export const fieldIs = (key: string, value: string): Selector => ({
  labels: [],
  fields: [{ op: 'in', key, values: [value] }],
});

export interface Filter extends Pick<Query, 'selector' | 'term'> {
  namespace?: string;
}

export const queryOf = (resource: Resource, { namespace = '', ...rest }: Filter): Query => ({
  ...rest,
  prefix: collectionPrefix(resource, namespace, []),
});

export const pathTo = (resource: Resource, { metadata }: KubeObject, subresource = ''): string =>
  pathOf(resource, metadata.namespace ?? '', metadata.name, subresource);

export type Cause = readonly [resource: Resource, object: KubeObject];

export const revisionOf = ([resource, { metadata }]: Cause): [string, number] => [
  keyOf(resource, metadata.namespace ?? '', metadata.name!),
  Number(metadata.resourceVersion),
];

const storedStatus = ({ apiVersion, kind, status }: KubeObject): KubeObject['status'] =>
  arrange({ apiVersion, kind, metadata: {}, status } as KubeObject).status;

/** Handles one item of a queue. No outcome means `done`. */
export type Handler = (cluster: ControllerClient, item: string) => Promise<Outcome | undefined> | Promise<void>;

/** A controller's view of the built-in objects: reads of storage (see `RunReads`), and writes through the API. */
export class ControllerClient {
  readonly connection: RunConnection;
  readonly api: ApiClient;
  readonly pause: Pause;
  /** Nothing that this run has read is older. */
  readonly startedAt: number;
  /** The ids of the views that this run has read. */
  readonly viewsRead: Set<string> = new Set();
  /** Set while `retryingConflicts` can still repeat the handler. */
  onLostRace: (() => void) | undefined;

  constructor(connection: RunConnection, pause: Pause, caller?: Caller) {
    this.connection = connection;
    this.api = new ApiClient(connection, caller);
    this.pause = pause;
    this.startedAt = this.now;
  }

  get now(): number {
    return this.connection.now().getTime();
  }

  get meter(): StepMeter {
    return this.connection.run.meter;
  }

  get notes(): Notes {
    return this.connection.run.notes;
  }

  /** This client, with {@link ApiClient.through} for its API calls. */
  through(gate: WriteGate): ControllerClient {
    return Object.create(this, { api: { value: this.api.through(gate) } });
  }

  /** See `RunReads.requireConfirmed`. */
  requireConfirmedReads(): void {
    this.connection.run.reads.requireConfirmed();
  }

  /** Has the item retried with backoff, whatever the handler returns. */
  fail(): 'failed' {
    this.connection.run.failed = true;
    return 'failed';
  }

  /** Names come from users' references, and may be ones that no object can have. */
  async get(resource: Resource, namespace: string, name: string): Promise<KubeObject | undefined> {
    const isValid = (part: string): boolean =>
      part !== '' && !part.includes('\0') && pathSegment(part, false).length === 0;
    if (!(resource.namespaced ? [namespace, name] : [name]).every(isValid)) return undefined;
    const { records } = await this.connection.keyspace.get([keyOf(resource, namespace, name)], {
      type: 'linearizable',
    });
    return records[0] && decodeStored(records[0]);
  }

  /** The object that `NAMESPACE/NAME` names. */
  getItem(resource: Resource, item: string): Promise<KubeObject | undefined> {
    const [namespace = '', name = ''] = item.split('/');
    return this.get(resource, namespace, name);
  }

  /** Reads page by page, up to the first object that passes. The test must not pause. */
  async some(
    resource: Resource,
    filter: Filter,
    test: (object: KubeObject) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    const query = queryOf(resource, filter);
    let found = false;
    await pageByPage(this.pause, async (after) => {
      const next = await visitPage(this.connection.keyspace, { ...query, after }, async (records) => {
        for (const record of records) found ||= await test(decodeStored(record));
      });
      return found ? undefined : next;
    });
    return found;
  }

  /** One page is in memory at a time. `visit` must not pause. */
  async each(resource: Resource, filter: Filter, visit: (object: KubeObject) => unknown): Promise<void> {
    await this.some(resource, filter, async (object) => {
      await visit(object);
      return false;
    });
  }

  /** Reads no values. */
  async names(resource: Resource, filter: Filter): Promise<string[]> {
    const query = { ...queryOf(resource, filter), keysOnly: true };
    const names: string[] = [];
    await pageByPage(this.pause, (after) =>
      visitPage(this.connection.keyspace, { ...query, after }, (records) => {
        for (const { key } of records) names.push(key.slice(key.lastIndexOf('/') + 1));
      }),
    );
    return names;
  }

  async enqueue(work: WorkItem[]): Promise<void> {
    for (let from = 0; from < work.length; from += ENQUEUE_BATCH) {
      const operations = [enqueue(work.slice(from, from + ENQUEUE_BATCH))];
      await this.connection.keyspace.propose({ conditions: [], operations });
    }
  }

  /** Adds the work that `workOf` gives for each object to the outbox. */
  async enqueueFor(resource: Resource, filter: Filter, workOf: (object: KubeObject) => WorkItem[]): Promise<void> {
    const batch = new Map<string, WorkItem>();
    const flush = async (): Promise<void> => {
      await this.enqueue([...batch.values()]);
      batch.clear();
    };
    await this.each(resource, filter, (object) => {
      for (const work of workOf(object)) batch.set(`${work.loop} ${work.item}`, work);
      return batch.size >= ENQUEUE_BATCH && flush();
    });
    await flush();
  }

  /** A merge patch that fails with a conflict if the object changed since it was read. Ignores a deleted one. */
  async patch(
    resource: Resource,
    object: KubeObject,
    patch: JsonObject & { metadata?: JsonObject },
    subresource = '',
  ): Promise<void> {
    const { uid, resourceVersion } = object.metadata;
    const metadata = { uid, resourceVersion, ...patch.metadata };
    await unlessMissing(this.api.mergePatch(pathTo(resource, object, subresource), { ...patch, metadata }));
  }

  /** Replaces the status, unless it is the same. Fails with a conflict if the object changed since it was read. */
  async updateStatus(resource: Resource, object: KubeObject, status: JsonObject): Promise<void> {
    const next = { ...object, status: parseTree(stringifyJson(status)) };
    if (deepEqual(storedStatus(next), storedStatus(object))) return;
    await unlessMissing(this.api.write('PUT', pathTo(resource, object, 'status'), next));
  }

  /**
   * Spares a newer object of the same name. An optimistic run needs no confirmed reads if it names the `causes` of its
   * decision: the deletion commits only while they are as it read them. If one is not, the run starts again on such reads.
   */
  async delete(resource: Resource, object: KubeObject, options: JsonObject = {}, causes?: Cause[]): Promise<void> {
    const revisions = this.connection.run.reads.isOptimistic ? causes?.map(revisionOf) : undefined;
    const body = { preconditions: { uid: object.metadata.uid }, ...options };
    const api = revisions === undefined ? this.api : this.api.conditionalOn(revisions);
    await unlessMissing(api.delete(pathTo(resource, object), body)).catch((error: unknown) => {
      if (failedAs(error, 'conflict')) this.requireConfirmedReads();
      throw error;
    });
  }

  /** Adds a finalizer to a live object, or removes it from a deleted one that is no longer in use. */
  async protect(
    resource: Resource,
    object: KubeObject | undefined,
    finalizer: string,
    isInUse: (object: KubeObject) => boolean | Promise<boolean>,
  ): Promise<void> {
    if (object === undefined || !protectionIsDue(object, finalizer)) return;
    if (isDeleting(object) && (await isInUse(object))) return;
    await this.setFinalizer(resource, object, finalizer, !isDeleting(object));
  }

  async setFinalizer(resource: Resource, object: KubeObject, finalizer: string, present: boolean): Promise<void> {
    if (hasFinalizer(object, finalizer) === present) return;
    const others = (object.metadata.finalizers ?? []).filter((name) => name !== finalizer);
    const finalizers = present ? [...others, finalizer] : others;
    await this.patch(resource, object, { metadata: { finalizers: finalizers.length > 0 ? finalizers : null } });
  }
}
