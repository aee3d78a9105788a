import type { Config } from '../../src/apiserver/config/index.ts';
import { type ConnectionQueue, withQueue } from '../../src/apiserver/outbound/connection-queue.ts';
import type { ServerRequest } from '../../src/apiserver/request/direct.ts';
import { IsolateLimitError } from '../../src/apiserver/tenants/isolate-errors.ts';
import type { LoopConnection } from '../../src/controllers/runtime/connection.ts';
import { RunReads } from '../../src/controllers/runtime/reads.ts';
import type { PodOwner, Run, RunConnection } from '../../src/controllers/runtime/run.ts';
import { type Slice, StepMeter, stepsOfBytes } from '../../src/controllers/runtime/step-meter.ts';
import { wrap } from '../../src/keyspace/shared/view.ts';
import { CAUSES_HEADER, proposeFenced, setFence } from '../../src/protocol/storage/fence.ts';
import type { Batch, Keyspace, ProposeResult, Revision } from '../../src/protocol/storage/keyspace.ts';
import {
  ABORTED_CALL_COST,
  COST_PER_STEP,
  costOfBatch,
  costOfRecords,
  costOfWrite,
  READ_COST,
  type ReadResult,
} from './budget/costs.ts';
import type { Account } from './budget/write-budget.ts';

/** The server decodes, admits, validates and encodes a body. */
const PASSES_PER_WRITE = 4;
const STEPS_PER_CALL = 20_000;
const EVENT_PATH = /\/api\/v1\/namespaces\/[^/]+\/events\b/;
const THROTTLED = {
  reason: 'TooManyRequests',
  message: 'the controllers have used up spec.limits.controllerWritesPerHour',
};

export interface RunOptions {
  account: Account;
  /** The account that pays for placing a pod. */
  placement: (payer: PodOwner) => Account;
  /** API calls and writes fail once the cluster has left it. */
  epoch: Revision | undefined;
  /** All calls to peers from one Durable Object share its connections, also those of the API calls that it serves. */
  peers: ConnectionQueue;
  slice: Slice;
  shared: Pick<Run, 'store' | 'views' | 'eventFilter' | 'locks' | 'congestion' | 'record' | 'placementHeldUntil'>;
  notes: (onRead: (bytes: number) => void) => Run['notes'];
  /** A read, an API call or a computation has ended. */
  onProgress?: () => void;
  /** An API call took down the cluster's own isolate. */
  onAborted?: () => void;
}

/** Everything that one run does passes through `#read`, `#propose` or `#send`. */
export class MeteredConnection implements RunConnection {
  readonly run: Run;
  readonly keyspace: Keyspace;
  /** Whether the API has accepted a write other than an event. */
  hasWritten = false;
  readonly #base: LoopConnection;
  readonly #options: RunOptions;
  /** The item's own connection. */
  readonly #root: MeteredConnection;

  constructor(base: LoopConnection, options: RunOptions, parent?: MeteredConnection) {
    [this.#base, this.#options, this.#root] = [base, options, parent ?? this];
    const reads = parent?.run.reads ?? new RunReads(base.latestRevision);
    const meter = new StepMeter((steps) => this.#computed(steps), options.slice);
    const notes = options.notes((bytes) => meter.count(stepsOfBytes(bytes)));
    this.run = { ...options.shared, notes, failed: false, reads, meter };
    this.keyspace = reads.over(
      wrap(base.keyspace, {
        get: (keys, consistency) => this.#read(this.run.store.get(keys, consistency)),
        list: (request) => this.#read(this.run.store.list(request)),
        propose: (batch, policyRevision) => this.#propose(batch, policyRevision),
      }),
    );
  }

  get config(): Config {
    return this.#base.config;
  }

  get metrics(): RunConnection['metrics'] {
    return this.#base.metrics;
  }

  readonly now: RunConnection['now'] = () => this.#base.now();
  readonly customResources: RunConnection['customResources'] = () => this.#base.customResources();
  readonly reportFailing: RunConnection['reportFailing'] = (summary) => this.#base.reportFailing(summary);
  readonly aggregated: RunConnection['aggregated'] = () => this.#base.aggregated();
  readonly api: RunConnection['api'] = (request) => this.#send(request);
  readonly outbound: RunConnection['outbound'] = (request) =>
    withQueue(this.#options.peers, () => this.#base.outbound(request));

  onBehalfOf(payer: PodOwner): RunConnection {
    return new MeteredConnection(this.#base, { ...this.#options, account: this.#options.placement(payer) }, this);
  }

  #computed(steps: number): void {
    this.#options.account.charge(steps * COST_PER_STEP);
    this.#options.onProgress?.();
  }

  async #read<T extends ReadResult>(call: Promise<T>): Promise<T> {
    const { account, onProgress } = this.#options;
    account.charge(READ_COST);
    const result = await call.finally(onProgress);
    account.charge(costOfRecords(result));
    await this.run.meter.spend(
      result.records.reduce((sum, record) => sum + stepsOfBytes(record?.value.length ?? 0), STEPS_PER_CALL),
    );
    return result;
  }

  async #propose(batch: Batch, policyRevision: Revision | undefined): Promise<ProposeResult> {
    const { account, epoch } = this.#options;
    account.charge(costOfBatch(batch));
    return proposeFenced({ epoch }, this.#base.keyspace, batch, policyRevision);
  }

  async #send(request: ServerRequest): Promise<Response> {
    const { account, epoch, peers, onProgress, onAborted } = this.#options;
    const { method, headers } = request;
    const isWrite = method !== 'GET';
    if (method === 'DELETE' && !headers.has(CAUSES_HEADER)) this.run.reads.requireConfirmed();
    if (isWrite && !account.allowsWrite(method === 'POST')) return Response.json(THROTTLED, { status: 429 });
    const bytes = Number(headers.get('content-length'));
    account.charge(isWrite ? costOfWrite(bytes) : READ_COST, method === 'POST');
    await this.run.meter.spend(STEPS_PER_CALL + PASSES_PER_WRITE * stepsOfBytes(bytes));
    setFence(headers, { epoch });
    try {
      const response = await withQueue(peers, () => this.#base.api(request));
      this.#root.hasWritten ||= isWrite && response.ok && !EVENT_PATH.test(request.url);
      return response;
    } catch (error) {
      account.charge(ABORTED_CALL_COST);
      if (error instanceof IsolateLimitError) onAborted?.();
      throw error;
    } finally {
      this.run.reads.called(isWrite);
      onProgress?.();
    }
  }
}
