import { expect, vi } from 'vitest';
import { ControlLoopsObject } from '../../../durable-objects/control-loops/index.ts';
import { documentCache } from '../../../src/apiserver/aggregation/documents.ts';
import { createLoopbackApp } from '../../../src/apiserver/app.ts';
import { bootstrap } from '../../../src/apiserver/bootstrap/index.ts';
import { bootstrapObjects } from '../../../src/apiserver/bootstrap/objects.ts';
import { createdFrom, identityOf, putObject } from '../../../src/apiserver/bootstrap/records.ts';
import { type Config, parseConfig } from '../../../src/apiserver/config/index.ts';
import { FlowControl } from '../../../src/apiserver/flowcontrol/index.ts';
import { FlowMetrics } from '../../../src/apiserver/metrics/flow-metrics.ts';
import { Metrics } from '../../../src/apiserver/metrics/metrics.ts';
import { type Outbound, unreachable } from '../../../src/apiserver/outbound/index.ts';
import { currentPolicy } from '../../../src/apiserver/policy/bundle.ts';
import type { ClientRequest } from '../../../src/apiserver/request/client-request.ts';
import type { LoopConnection } from '../../../src/controllers/runtime/connection.ts';
import { ApiClient, unlessMissing } from '../../../src/controllers/runtime/connection.ts';
import { STALL_MS } from '../../../src/controllers/runtime/step-pool.ts';
import type { TenantUid, UserInfo } from '../../../src/machinery/api/identity.ts';
import { stringifyJson } from '../../../src/machinery/codec/json/json.ts';
import { management } from '../../../src/management/hooks.ts';
import { resyncOperation } from '../../../src/protocol/services/controller-work.ts';
import type { Operation } from '../../../src/protocol/storage/keyspace.ts';
import { type MemoryKeyspace, memoryKeyspace } from '../../support/memory-keyspace.ts';
import { viewOf } from '../../support/view.ts';

const server: UserInfo = { name: 'system:apiserver', groups: ['system:masters', 'system:authenticated'], extra: {} };

/** The loops' way into a server over a keyspace in memory. */
function connectTo(config: Config, memory: MemoryKeyspace, now: () => Date, outbound: Outbound): LoopConnection {
  const keyspace = () => viewOf(memory);
  const app = createLoopbackApp(
    {
      config,
      keyspace,
      metrics: new Metrics(now()),
      management,
      flowControl: new FlowControl(600, { now: Date.now, metrics: new FlowMetrics() }),
      now,
      outbound,
      documents: documentCache(),
    },
    server,
  );
  return {
    config,
    keyspace: memory,
    outbox: memory,
    latestRevision: () => memory.latestRevision(),
    refresh: async () => 0,
    codeVersion: undefined,
    collectWork: async () => {},
    sizeReports: { send: async () => false, onRequest: true },
    succession: {
      generation: 0,
      readCheckpoint: async () => undefined,
      writeCheckpoint: async () => {},
      notify: async () => {},
      setStandby: async () => {},
      remindLeader: async () => {},
    },
    isBuiltIn: false,
    isServing: async () => true,
    reportHealth: async () => false,
    reportFailing: async () => {},
    metrics: undefined,
    reportMetrics: async () => {},
    now,
    outbound,
    api: async (request) => app.fetch(request as Request),
    aggregated: async () => [
      ...(await currentPolicy(config.tenant.uid as TenantUid, viewOf(memory))).aggregated.values(),
    ],
    customResources: async () => {
      const { resources } = await currentPolicy(config.tenant.uid as TenantUid, viewOf(memory));
      return [...resources.values()].flatMap((rows) => [...rows.values()]);
    },
  };
}

export interface Call {
  method: string;
  path: string;
  body: string;
}

/** What a new cluster and its loops have done when they first come to rest. */
interface Start {
  proposals: Parameters<MemoryKeyspace['propose']>[];
  stored: ReadonlyMap<string, unknown>;
  calls: readonly Call[];
  alarm: number | undefined;
}

/** By configuration. A replay is much faster than a bootstrap. */
const starts = new Map<string, Start>();

const IDENTITY_LEASES = '/registry/leases/kube-system/apiserver-';

/** The one object of a new cluster that depends on its uid. */
async function identityLease(config: Config, now: Date): Promise<Operation> {
  const identity = await identityOf(config.tenant.uid as TenantUid);
  const entry = bootstrapObjects({ config, now, identity }).find(({ resource }) => resource === 'leases')!;
  return putObject(entry, createdFrom(entry, now), undefined);
}

/** A cluster in memory with its control loops, whose time only moves when told. */
export class Cluster {
  readonly keyspace: MemoryKeyspace = memoryKeyspace();
  api!: ApiClient;
  connection!: LoopConnection;
  loops!: ControlLoopsObject;
  /** When the alarm goes off, if it is set. */
  alarm: number | undefined;
  /** The API calls of the loops, rejected ones too. */
  readonly calls: Call[] = [];
  /** Sees each API call of the loops. A message rejects it with 403, and a promise stalls it, as a slow webhook does. */
  intercept: ((call: Call) => string | Promise<unknown> | undefined) | undefined;
  #now = Date.UTC(2026, 10, 29, 12);
  readonly #stored = new Map<string, unknown>();
  #pending: Promise<unknown>[] = [];

  private constructor(config: Config, outbound: Outbound) {
    this.#connect(config, outbound);
  }

  #connect(config: Config, outbound: Outbound): void {
    this.connection = connectTo(config, this.keyspace, () => new Date(this.#now), outbound);
    this.api = new ApiClient(this.connection);
    this.evict();
  }

  async #serve(request: Request): Promise<Response> {
    const { method, url } = request;
    const call = { method, path: new URL(url).pathname, body: await request.text() };
    this.calls.push(call);
    const verdict = this.intercept?.(call);
    if (typeof verdict === 'string') return Response.json({ reason: 'Forbidden', message: verdict }, { status: 403 });
    if (verdict !== undefined) {
      this.#now += STALL_MS;
      await verdict;
    }
    const response = await this.connection.api(request);
    const tree = (request as ClientRequest).directBody?.tree;
    if (tree && stringifyJson(tree) !== call.body)
      expect.soft(stringifyJson(tree), 'changed during a call').toBe(call.body);
    return response;
  }

  /** `outbound` plays the world, `settings` are more of the configuration. */
  static async make(
    controlLoops: Config['controlLoops'] = 'all',
    outbound = unreachable,
    settings: object = {},
  ): Promise<Cluster> {
    const empty = (): Cluster => {
      const tenant = { uid: crypto.randomUUID(), name: 'default', replicas: [1] };
      const config = parseConfig(JSON.stringify({ tenant, controlLoops, serverCA: 'CA', clientCA: 'CA', ...settings }));
      return new Cluster(config, outbound);
    };
    const cluster = empty();
    if (outbound !== unreachable) await cluster.#bootstrap();
    else {
      const key = JSON.stringify([controlLoops, settings]);
      if (!starts.has(key)) starts.set(key, await empty().#bootstrap());
      await cluster.#replay(starts.get(key)!);
    }
    return cluster;
  }

  async #bootstrap(): Promise<Start> {
    const { config } = this.connection;
    using propose = vi.spyOn(this.keyspace, 'propose');
    await bootstrap(config, config.tenant.uid as TenantUid, this.keyspace, new Date(this.#now));
    await this.settle();
    return { proposals: [...propose.mock.calls], stored: this.#stored, calls: this.calls, alarm: this.alarm };
  }

  async #replay({ proposals, stored, calls, alarm }: Start): Promise<void> {
    const lease = await identityLease(this.connection.config, new Date(this.#now));
    const isLease = (operation: Operation) => operation.type === 'put' && operation.key.startsWith(IDENTITY_LEASES);
    for (const [batch, policyRevision] of proposals) {
      const operations = batch.operations.map((operation) => (isLease(operation) ? lease : operation));
      await this.keyspace.propose({ ...batch, operations }, policyRevision);
    }
    for (const [key, value] of stored) this.#stored.set(key, structuredClone(value));
    this.calls.push(...calls);
    this.alarm = alarm;
  }

  /** Starts a new server on the same data, with these settings changed. */
  async restart(settings: Partial<Config> = {}): Promise<void> {
    this.#connect({ ...this.connection.config, ...settings }, this.connection.outbound);
    await this.keyspace.propose({ conditions: [], operations: [resyncOperation()] });
    await this.settle();
  }

  /** Drops what the loops hold in memory, as hibernation does. */
  evict(): void {
    const api = (request: Request) => this.#serve(request);
    this.loops = new ControlLoopsObject(this.#state(), Object.create(this.connection, { api: { value: api } }));
  }

  /** Moves time without any alarm, and drops what the loops hold in memory. */
  outage(milliseconds: number): void {
    this.#now += milliseconds;
    this.evict();
  }

  /** The keys of the controllers' notes, except the one that lasts as long as any workload fails. */
  get notes(): string[] {
    const keys = [...this.#stored.keys()].flatMap((key) => (key.startsWith('note ') ? [key.slice(5)] : []));
    return keys.filter((key) => key !== 'failing workloads');
  }

  /** As a restore does. */
  loseNotes(): void {
    for (const key of this.#stored.keys()) if (key.startsWith('note ')) this.#stored.delete(key);
    this.evict();
  }

  /** Without the count of failing workloads, which is delayed on purpose. */
  async mainWork(): Promise<string[]> {
    return (await this.work()).filter((item) => !item.includes(' workload-health@'));
  }

  /** Lets the loops work for this long, and checks that nothing then keeps the cluster awake. */
  async idle(milliseconds = 0): Promise<void> {
    await this.settle();
    await this.pass(milliseconds);
    // The count of failing workloads follows their last change by a minute, and one batch at each end.
    for (let waits = 14; waits > 0 && (await this.work()).length > 0 && (await this.mainWork()).length === 0; waits--)
      await this.pass(5_000);
    expect({ work: await this.work(), alarm: this.alarm }).toEqual({ work: [], alarm: undefined });
  }

  // biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
  find(path: string): Promise<any> {
    return unlessMissing(this.api.get(path));
  }

  /** `REASON: MESSAGE` of the events in a namespace. */
  async events(namespace = 'default'): Promise<string[]> {
    const { items } = await this.find(`/api/v1/namespaces/${namespace}/events`);
    return items.map(({ reason, message }: Record<string, string>) => `${reason}: ${message}`);
  }

  #state(): DurableObjectState {
    const storage = {
      get: async (key: string) => structuredClone(this.#stored.get(key)),
      put: async (key: string, value: unknown) => this.#stored.set(key, value),
      delete: async (key: string) => this.#stored.delete(key),
      sync: async () => undefined,
      setAlarm: async (at: number) => {
        this.alarm = at;
      },
      deleteAlarm: async () => {
        this.alarm = undefined;
      },
    };
    const waitUntil = (work: Promise<unknown>) => {
      this.#pending.push(work);
    };
    return { storage, waitUntil } as unknown as DurableObjectState;
  }

  /** Pokes the loops, as the leader does after a commit that made work, and waits for what follows at once. */
  async settle(): Promise<void> {
    this.#pending = [];
    await this.loops.fetch(new Request('http://loops/t/poke', { method: 'POST' }));
    await Promise.all(this.#pending.splice(0));
  }

  /** Moves time to the next alarm, and lets it go off. */
  async ring(): Promise<void> {
    if (this.alarm === undefined) throw new Error('no alarm is set');
    this.#now = Math.max(this.#now, this.alarm);
    this.alarm = undefined;
    await this.loops.alarm();
  }

  /** Lets alarms go off, early ones too, until `milliseconds` from now have passed. */
  async pass(milliseconds: number): Promise<void> {
    const end = this.#now + milliseconds;
    while (this.alarm !== undefined && this.alarm <= end) await this.ring();
    this.#now = end;
  }

  /** The names below an API path. */
  async names(path: string): Promise<string[]> {
    const list = await this.api.get(path);
    return (list.items as { metadata: { name: string } }[]).map((i) => i.metadata.name);
  }

  async work(): Promise<string[]> {
    return (await this.keyspace.work(1000)).map(({ loop, item }) => `${loop} ${item}`);
  }
}
