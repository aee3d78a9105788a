import { vi } from 'vitest';
import { ControlLoopsObject } from '../../../durable-objects/control-loops/index.ts';
import { OwnCluster } from '../../../durable-objects/control-loops/own-cluster.ts';
import { TrialQueue } from '../../../durable-objects/control-loops/trial-queue.ts';
import type { ClusterCondition } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { isolateError } from '../../../src/apiserver/tenants/isolate-errors.ts';
import { ApiClient, type LoopConnection, unlessMissing } from '../../../src/controllers/runtime/connection.ts';
import { loopConnection } from '../../../src/deployment/objects.ts';
import type { TenantUid } from '../../../src/machinery/api/identity.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import { putGeneration } from '../../../src/protocol/services/loops-generation.ts';
import { generationOfName, loopsName, tenantOfName } from '../../../src/protocol/services/loops-object.ts';
import { CLUSTERS, Management, manifest } from '../management/lifecycle/support.ts';

const never = (): Promise<never> => new Promise(() => undefined);

interface Instance {
  object: ControlLoopsObject;
  own: OwnCluster;
  pending: Promise<unknown>[];
  crashed: Promise<void>;
  crash(): void;
}

/** A tenant's ControlLoops object. A crash loses its memory, and the writes to storage that it had not synced. */
export class HostedLoops {
  /** A client that is not counted and never hangs. */
  readonly api: ApiClient;
  alarm: number | undefined;
  readonly counts = { crashes: 0, writes: 0, rows: 0, alarms: 0, passes: 0 };
  /** Gets `load`, or the method, path and body of an API call. True makes the isolate hang there. */
  hangsAt: (action: string) => boolean = () => false;
  /** As `hangsAt`, for a call that ends at the CPU limit of the cluster's own isolate. */
  exceedsLimitAt: (action: string) => boolean = () => false;
  /** Makes every write to its storage fail. */
  isCorrupt = false;
  readonly #host: Host;
  readonly #connection: LoopConnection;
  #disk = new Map<string, unknown>();
  readonly #uid: TenantUid;
  #instance: Instance | undefined;

  constructor(host: Host, uid: TenantUid) {
    this.#host = host;
    this.#uid = uid;
    this.#connection = loopConnection(
      host.management.deployment,
      tenantOfName(uid) as TenantUid,
      generationOfName(uid),
    );
    this.api = new ApiClient(this.#connection);
  }

  // biome-ignore lint/suspicious/noExplicitAny: tests look into objects of every shape
  find(path: string): Promise<any> {
    return unlessMissing(this.api.get(path));
  }

  async count(path: string): Promise<number> {
    return (await this.find(path)).items.length;
  }

  async outbox(): Promise<string[]> {
    return (await this.#connection.outbox.work(10_000)).map(({ item }) => item);
  }

  get succession() {
    return this.#connection.succession!;
  }

  get storedKeys(): string[] {
    return [...this.#disk.keys()];
  }

  /** Drops what the object holds in memory. */
  evict(): void {
    this.#instance = undefined;
  }

  /** Ends the isolate now. The caller must not continue. */
  crash(): Promise<never> {
    this.#instance?.crash();
    return never();
  }

  async fetch(url: string): Promise<Response> {
    this.#instance ??= this.#start();
    const { object, own, crashed } = this.#instance;
    const { pathname, searchParams } = new URL(url);
    if (!pathname.endsWith('/reconcile')) return object.fetch(new Request(url));
    const body = await Promise.race([own.serve(this.#host.management.deployment, searchParams).text(), crashed]);
    if (body === undefined) throw new Error('the object was reset');
    return new Response(body);
  }

  async poke(): Promise<void> {
    await this.fetch('http://loops/poke');
    await Promise.race([Promise.all(this.#instance!.pending.splice(0)), this.#instance!.crashed]);
  }

  /** Lets time pass, with alarms going off. The object hibernates between distant ones. */
  async pass(milliseconds: number): Promise<void> {
    const end = this.#host.now + milliseconds;
    while (this.alarm !== undefined && this.alarm <= end) {
      if (this.alarm > this.#host.now + 10_000) this.evict();
      this.#host.now = Math.max(this.#host.now, this.alarm);
      const { alarm, counts } = this;
      const { crashes } = counts;
      this.alarm = undefined;
      this.#instance ??= this.#start();
      await Promise.race([this.#instance.object.alarm(), this.#instance.crashed]);
      // The platform repeats an alarm whose handler did not return.
      if (counts.crashes > crashes) this.alarm ??= alarm;
    }
    this.#host.now = end;
  }

  async run(milliseconds = 0): Promise<void> {
    await this.poke();
    await this.pass(milliseconds);
  }

  #start(): Instance {
    const { promise: crashed, resolve } = Promise.withResolvers<void>();
    const { counts } = this;
    const cache = new Map(this.#disk);
    let dead = false;
    const crash = (): void => {
      dead = true;
      counts.crashes++;
      this.evict();
      resolve();
    };
    const live =
      <A extends unknown[], T>(call: (...args: A) => T) =>
      async (...args: A): Promise<Awaited<T>> => {
        const result = dead ? await never() : await call(...args);
        return dead ? never() : result;
      };
    const storage = {
      get: live((key: string) => cache.get(key)),
      put: live((key: string, value: unknown) => {
        if (this.isCorrupt) throw new Error('SQLITE_CORRUPT');
        return ++counts.rows && cache.set(key, value);
      }),
      delete: live((key: string) => ++counts.rows && cache.delete(key)),
      deleteAll: live(() => {
        cache.clear();
        this.#disk.clear();
      }),
      sync: live(() => {
        this.#disk = new Map(cache);
      }),
      setAlarm: live((at: number) => {
        if (!(at < 2 ** 43)) throw new TypeError('setAlarm() cannot be called with a time so far away');
        counts.alarms++;
        this.alarm = at;
      }),
      deleteAlarm: live(() => {
        this.alarm = undefined;
      }),
    };
    const real = this.#connection;
    const api = live(async (request: Request) => {
      const action = `${request.method} ${new URL(request.url).pathname} ${await request.text()}`;
      if (dead) return never();
      if (this.hangsAt(action)) return this.crash();
      if (this.exceedsLimitAt(action)) throw isolateError('test', new Error('Worker exceeded CPU time limit.'));
      if (request.method !== 'GET') counts.writes++;
      return real.api(request);
    });
    const work = live((limit: number, notOlderThan?: number) => {
      counts.passes++;
      return this.hangsAt('load') ? this.crash() : real.outbox.work(limit, notOlderThan);
    });
    const keyspace = { ...real.keyspace, propose: live(real.keyspace.propose) };
    const connection = Object.create(real, {
      api: { value: api },
      keyspace: { value: keyspace },
      outbox: { value: { work } },
    });
    const pending: Promise<unknown>[] = [];
    const ctx = { id: { name: this.#uid }, storage, waitUntil: (promise: Promise<unknown>) => pending.push(promise) };
    const own = new OwnCluster(ctx as never, new TrialQueue());
    return { object: new ControlLoopsObject(ctx as never, connection), own, pending, crashed, crash };
  }
}

/** A deployment in memory with real ControlLoops objects. It sets `Date`, so end with `vi.useRealTimers()`. */
export class Host {
  readonly management: Management;
  readonly system: HostedLoops;
  readonly #loops = new Map<string, HostedLoops>();

  private constructor(management: Management) {
    this.management = management;
    const { deployment } = management;
    vi.useFakeTimers({ toFake: ['Date'] });
    deployment.now = () => new Date();
    const namespace = { getByName: (uid: TenantUid) => this.#loopsOf(uid) };
    deployment.env.LOOPS = { ...namespace, jurisdiction: () => namespace } as never;
    this.system = this.#loopsOf(deployment.system.ref.uid);
  }

  static async start(bindings?: Bindings): Promise<Host> {
    return new Host(await Management.start(bindings));
  }

  get now(): number {
    return Date.now();
  }

  set now(time: number) {
    vi.setSystemTime(time);
  }

  #loopsOf(uid: TenantUid): HostedLoops {
    if (!this.#loops.has(uid)) this.#loops.set(uid, new HostedLoops(this, uid));
    return this.#loops.get(uid)!;
  }

  async create(name: string, spec: object): Promise<HostedLoops> {
    await this.#change('POST', CLUSTERS, manifest(name, spec));
    const loops = this.#loopsOf((await this.management.deployment.find(name))!.ref.uid);
    await loops.run(60_000);
    return loops;
  }

  /** Starts a generation of a cluster's controllers, as its leader would. */
  async replaceLoops(name: string, number: number): Promise<HostedLoops> {
    const tenant = (await this.management.deployment.find(name))!;
    await tenant.keyspace().propose({ conditions: [], operations: [putGeneration({ number, startedAt: this.now })] });
    return this.#loopsOf(loopsName(tenant.ref.uid, number) as TenantUid);
  }

  update(name: string, spec: object): Promise<void> {
    return this.#change('PATCH', `${CLUSTERS}/${name}`, { spec });
  }

  async #change(method: string, path: string, object: object): Promise<void> {
    const { status, body } = await this.management.call(method, path, object);
    if (status >= 300) throw new Error(body.message);
    await this.system.poke();
  }

  condition(name: string, type: string): Promise<ClusterCondition | undefined> {
    return this.management.condition(name, type);
  }
}
