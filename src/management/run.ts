/**
 * One attempt at a cluster's management, by the controller or by a request. A run may stall and continue at any later
 * time, beside its successor. So each of its writes is conditional on its number, which the successor replaces.
 */

import { ifAbsent } from '../apiserver/tenants/settings.ts';
import type { Tenant } from '../apiserver/tenants/tenant.ts';
import type { RunFence } from '../keyspace/layers/fence.ts';
import { tooManyRequests } from '../machinery/status/status.ts';
import { atRevision } from '../protocol/storage/at-revision.ts';
import { parseJson, putJson } from '../protocol/storage/json-record.ts';
import type { Revision, StoredRecord } from '../protocol/storage/keyspace.ts';
import { OPERATION_KEY, runNumberOf, SupersededError } from '../protocol/storage/operation-record.ts';
import { type OperationKind, type OperationRecord, operationConflict, operationInProgress } from './operation-state.ts';

const ATTEMPTS = 5;

/** The spec that a run of the controller applies. */
export interface RunSpec {
  generation: number;
  /** Whether the Cluster object still has that generation. */
  isLatest(): Promise<boolean>;
}

/**
 * A run that only makes passive reads leaves the cluster asleep. The first run for a new spec takes its number before it
 * reads, so that no write for an earlier spec can follow. Any other takes it before its first write or operation.
 */
export class Run implements RunFence {
  /** Its calls pass the fence. */
  readonly tenant: Tenant;
  readonly #unfenced: Tenant;
  readonly #spec: RunSpec | undefined;
  #record: OperationRecord = {};
  /** The number that this run has found. Undefined until the record is read, and while the cluster has no storage. */
  #found: Revision | undefined;
  #own: Revision | undefined;
  /** Concurrent calls read and write the record one after another. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(tenant: Tenant, spec?: RunSpec) {
    this.#unfenced = tenant;
    this.#spec = spec;
    this.tenant = tenant.withFence(this);
  }

  /** For the run that has written `record` with the cluster's first batch, at revision `number`. */
  adopt(record: OperationRecord, number: Revision): void {
    [this.#record, this.#found, this.#own] = [record, 0, number];
  }

  open(): Promise<void> {
    return this.#inOrder(() => this.#open());
  }

  number(): Promise<Revision> {
    return this.#inOrder(() => this.#claim());
  }

  /**
   * Fences all earlier runs, and begins or continues an operation. If another is in progress, it returns that one instead.
   * An earlier run may have written until now, so the caller must read again what it has read before.
   */
  async begin(kind: OperationKind): Promise<OperationKind | undefined> {
    await this.#inOrder(() => this.#claim(kind));
    const met = await operationInProgress(this.tenant);
    // Provisioning applies the shards and the version itself.
    const isPart = met === 'provisioning' && (kind === 'shards' || kind === 'version');
    if (met !== undefined && met !== kind) return isPart ? undefined : met;
    if (this.#record.operation !== kind) await this.#inOrder(() => this.#write(kind));
    return undefined;
  }

  /** Lets other operations begin although this run's is not complete. */
  release(): Promise<void> {
    return this.#inOrder(() => this.#write(undefined));
  }

  /** Precedes an effect outside the cluster's storage. Throws {@link SupersededError}. */
  async confirm(): Promise<void> {
    await this.open();
    if (runNumberOf((await readRecord(this.#unfenced))?.record) !== (this.#own ?? this.#found ?? 0))
      throw new SupersededError();
  }

  /** Whether no other run has taken a number between the two. */
  follows(earlier: Run): boolean {
    return earlier.#own !== undefined && earlier.#own === this.#found;
  }

  #inOrder<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  async #open(): Promise<void> {
    for (let attempt = 1; this.#found === undefined; attempt++) {
      const result = await readRecord(this.#unfenced);
      if (result === undefined) return;
      const [record, found] = [parseJson<OperationRecord>(result.record) ?? {}, runNumberOf(result.record)];
      const [stored, own] = [record.generation ?? 1, this.#spec?.generation];
      // After `system` is restored from a backup, the record can be ahead of the Cluster object.
      if (attempt > ATTEMPTS || (stored > (own ?? Infinity) && !(await this.#spec?.isLatest())))
        throw new SupersededError();
      this.#record = record;
      if (own === undefined || own === stored || (await this.#replace(found, record.operation))) this.#found = found;
    }
  }

  /** Keeps the name of another operation, which may still be in progress. */
  async #claim(kind?: OperationKind): Promise<Revision> {
    await this.#open();
    if (this.#found !== undefined && this.#own === undefined) await this.#write(this.#record.operation ?? kind);
    return this.#own ?? 0;
  }

  async #write(operation: OperationKind | undefined): Promise<void> {
    if (!(await this.#replace(this.#own ?? this.#found ?? 0, operation))) throw new SupersededError();
  }

  async #replace(number: Revision, operation: OperationKind | undefined): Promise<boolean> {
    const record = { operation, generation: this.#spec?.generation ?? this.#record.generation };
    const result = await this.#unfenced.keyspace().propose({
      conditions: [atRevision(OPERATION_KEY, number || undefined)],
      operations: [putJson(OPERATION_KEY, record)],
    });
    if (result.ok) [this.#record, this.#own] = [record, result.revisions[0]];
    return result.ok;
  }
}

/** For a request that carries out an operation. Throws 409 if it meets another. */
export async function startOperation(tenant: Tenant, kind: OperationKind): Promise<Run> {
  const run = new Run(tenant);
  // A request that is refused must not supersede the run that it has met.
  const found = await operationInProgress(run.tenant);
  const met = (found ?? kind) === kind ? await run.begin(kind) : found;
  if (met !== undefined) throw operationConflict(tenant.ref.name, met);
  return run;
}

/**
 * For an operation that is complete with one write. That write is conditional on the current number, and takes no new one,
 * so that no user can hold up the controller by repeating a request. Throws 409 while another operation is in progress.
 */
export function betweenOperations<T>(tenant: Tenant, act: (fenced: Tenant) => Promise<T>): Promise<T> {
  return repeatIfSuperseded(async () => {
    const number = runNumberOf((await readRecord(tenant))?.record);
    const met = await operationInProgress(tenant);
    if (met !== undefined) throw operationConflict(tenant.ref.name, met);
    return act(tenant.withFence({ open: async () => undefined, number: async () => number }));
  });
}

/** A request has no scheduler that would repeat it. `work` must read again all that it depends on. */
export async function repeatIfSuperseded<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof SupersededError)) throw error;
    }
  }
  throw tooManyRequests('other management operations keep starting, please try again', 1);
}

/** Undefined if the cluster has no storage yet. */
async function readRecord(tenant: Tenant): Promise<{ record: StoredRecord | undefined } | undefined> {
  const result = await tenant.keyspace().get([OPERATION_KEY], { type: 'linearizable' }).catch(ifAbsent);
  return result && { record: result.records[0] };
}
