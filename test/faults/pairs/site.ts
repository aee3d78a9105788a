/** A deployment with real replicas, the management API and the Cluster controller. No other control loops run. */

import type { Tenant } from '../../../src/apiserver/tenants/tenant.ts';
import type { IsolateDeployment } from '../../../src/deployment/deployment.ts';
import type { Router } from '../../../src/deployment/router.ts';
import type { RunTarget } from '../../../src/management/lifecycle/runs/target.ts';
import type { RunResult } from '../../../src/management/operations.ts';
import type { Bindings } from '../../../src/protocol/bindings.ts';
import type { Outbox } from '../../../src/protocol/storage/keyspace.ts';
import type { Answer } from '../../support/app.ts';
import { cancel, currentTask, HARNESS, now, sleep, Task } from './clock.ts';
import { type Code, type Modules, ROLES, type Role } from './code.ts';
import { type Call, type Disks, Storage } from './storage.ts';

export const CLUSTERS = '/clusters/system/apis/tenancy.gunwale.dev/v1/clusters';

/** As long as `system` waits for a cluster's object. */
const STAND_IN_MS = 5_000;
const NOTIFY_MS = 20;
/** Longer than the scheduler's backoff and an upload's timeout. */
const HORIZON_MS = 660_000;

/** By prefix. With these, a few objects take several pages, and so several slices of a job. */
const PAGE_BYTES: Record<string, number> = {
  '/registry/': 32_000,
  '/registry/leases/': 1_000,
  '/registry/events/': 1_000,
  '/registry/secrets/': 1_000,
};

export interface Keys {
  rootKey: string;
  operatorToken: string;
}

export interface Reply {
  /** 504 also if the server ended during the request. */
  status: number;
  /** The text, unless it is JSON. */
  body: Answer['body'];
}

interface RequestOptions {
  body?: object | string | undefined;
  token?: string;
  via?: Role;
  /** Whether it is a step of an operation, whose storage calls are reported. */
  isStep?: boolean;
}

/** A request that is a step of an operation, or a run of the controller. */
export class Actor extends Task {
  /** For a run: the scheduler stops waiting for it, and a stand-in starts a duplicate. Resolves when the run ends. */
  abandon: (() => Promise<unknown>) | undefined;
}

let pageMs = 0;
const paged = new WeakSet<Modules>();

function useSmallPages(modules: Modules): void {
  if (paged.has(modules)) return;
  paged.add(modules);
  const { list } = modules.Client.prototype;
  modules.Client.prototype.list = async function (request) {
    const maxBytes = PAGE_BYTES[request.prefix];
    if (maxBytes === undefined) return list.call(this, request);
    await sleep(pageMs);
    return list.call(this, { ...request, maxBytes });
  };
}

export class Site {
  readonly disks: Disks;
  /** Runs before each storage call of an actor. */
  onCall: (actor: Actor, call: Call) => void = () => undefined;
  log: (line: string) => void = () => undefined;
  readonly #keys: Keys;
  readonly #env: Bindings;
  #code!: Code;
  #storage!: Storage;
  #routers!: Record<Role, Router>;
  #scheduler!: InstanceType<Modules['ClusterScheduler']>;
  /** Those of the running code, with what tells a client of their end. */
  readonly #tasks = new Map<Task, (() => void) | undefined>();
  #system!: Task;
  #poll: 'idle' | 'due' | 'running' | 'again' = 'idle';
  #timer: ReturnType<Task['after']> | undefined;
  /** The clusters whose first object has an abandoned run. */
  readonly #unreachable = new Set<string>();
  #runs = 0;

  /** `msPerPage` is how long the controller takes to read one page of objects. */
  constructor(code: Code, disks: Disks, keys: Keys, msPerPage = 0) {
    this.disks = disks;
    this.#keys = keys;
    const placement = JSON.stringify({ replicas: 1, locations: ['wnam'] });
    this.#env = { GUNWALE_ROOT_KEY: keys.rootKey, GUNWALE_PLACEMENT: placement };
    pageMs = msPerPage;
    this.#start(code);
  }

  get modules(): Modules {
    return this.#code.isolates.clients;
  }

  get deployment(): IsolateDeployment {
    return this.#routers.clients.deployment;
  }

  /** Whether the controller has no run, and none is due soon. */
  get isAtRest(): boolean {
    return this.#poll === 'idle' && !this.#scheduler.busy && this.#scheduler.nextDue > now() + HORIZON_MS;
  }

  /** Ends every object and isolate, and starts `code` on the same disks. */
  upgrade(code: Code): void {
    this.#storage.crash();
    for (const [task, onEnd] of this.#tasks) {
      task.kill();
      onEnd?.();
    }
    this.#tasks.clear();
    this.#start(code);
  }

  /** Replaces an isolate by one that knows no directory entry and no replica. */
  renew(role: Role): void {
    this.#routers[role] = this.#newRouter(role);
  }

  #start(code: Code): void {
    code.reset();
    useSmallPages(code.isolates.controller);
    useSmallPages(code.isolates.standIn);
    this.#code = code;
    this.#storage = new Storage(this.disks, this.modules, this.#env);
    this.#routers = Object.fromEntries(ROLES.map((role) => [role, this.#newRouter(role)])) as Record<Role, Router>;
    this.#system = new Task('system');
    this.#tasks.set(this.#system, undefined);
    this.#scheduler = new this.modules.ClusterScheduler(
      this.deployment,
      () => this.#notify(),
      (target) => this.#dispatch(target),
    );
    this.#poll = 'idle';
    if (this.disks.size > 0) this.#notify();
  }

  #newRouter(role: Role): Router {
    const { IsolateDeployment, Router, keyspaceClient, purge } = this.#code.isolates[role];
    const REPLICA = this.#storage.namespace(
      (call) => {
        const task = currentTask();
        if (task instanceof Actor) HARNESS.run(() => this.onCall(task, call));
      },
      ({ object, operation }) => {
        if (object.startsWith('system/') && operation.startsWith('propose')) this.#notify();
      },
    );
    const env = { ...this.#env, REPLICA };
    const keep = (work: Promise<unknown>): void => void work.catch(() => undefined);
    const deployment = new IsolateDeployment({
      env,
      keep,
      creations: { has: async () => false, add: async () => undefined },
      connect: (tenant) => keyspaceClient(env, tenant, keep),
      purge: (ref, lost) => purge(env, ref, lost),
    });
    return new Router(deployment);
  }

  /** The scheduler polls only after a write to `system`, at the end of a run, and when it says that a run is due. */
  #notify(): void {
    if (this.#poll === 'running') this.#poll = 'again';
    if (this.#poll !== 'idle') return;
    this.#poll = 'due';
    this.#system.after(NOTIFY_MS, () => void this.#pollOutbox());
  }

  async #pollOutbox(): Promise<void> {
    this.#poll = 'running';
    const { system } = this.deployment;
    // In 0.3.0 the keyspace is the whole view.
    const outbox = 'view' in system ? system.view().outbox : ((system as Tenant).keyspace() as unknown as Outbox);
    const rows = outbox.work(10_000);
    await this.#scheduler.poll(rows.then((all) => all.filter(({ loop }) => loop === 'cluster')));
    const isNotified = this.#poll !== 'running';
    this.#poll = 'idle';
    if (isNotified) this.#notify();
    cancel(this.#timer);
    const { nextDue } = this.#scheduler;
    if (nextDue < Infinity) this.#timer = this.#system.after(nextDue - now(), () => this.#notify());
  }

  #dispatch(target: RunTarget): Promise<RunResult> {
    const role = this.#unreachable.has(target.name) ? 'standIn' : 'controller';
    const actor = new Actor(`run ${++this.#runs} of ${target.name} in ${role}`);
    this.#tasks.set(actor, undefined);
    return new Promise((resolve, reject) => {
      let isAbandoned = false;
      actor.abandon = () => {
        isAbandoned = true;
        this.#unreachable.add(target.name);
        this.#system.after(STAND_IN_MS, () => resolve(this.#dispatch(target)));
        return Promise.allSettled([run]).then(() => this.#unreachable.delete(target.name));
      };
      const run = actor.run(() => this.#reconcile(role, target));
      run.then(
        (result) => isAbandoned || resolve(result),
        (error: unknown) => isAbandoned || reject(error),
      );
    });
  }

  async #reconcile(role: Role, target: RunTarget): Promise<RunResult> {
    const { readCluster, tenantUidFor, reconcileHere, isStopOnly } = this.#code.isolates[role];
    const { deployment } = this.#routers[role];
    // `abandon` needs the promise of this call.
    await sleep(0);
    const cluster = await readCluster(deployment.system.keyspace(), target.name);
    if (cluster === undefined || (await tenantUidFor(deployment, cluster)) !== target.uid) return { dueAt: Infinity };
    const stopOnly = isStopOnly(target);
    this.log(
      `${currentTask().name} begins with generation ${cluster.metadata.generation}${stopOnly ? ', to stop' : ''}`,
    );
    const result = await reconcileHere(deployment, cluster, { stopOnly });
    this.log(`${currentTask().name} ${result.failed ? 'fails' : 'ends'}; due in ${result.dueAt - now()} ms`);
    return result;
  }

  request(method: string, path: string, options: RequestOptions = {}): Promise<Reply> {
    const task = new (options.isStep ? Actor : Task)(`${method} ${path.replace(CLUSTERS, 'clusters')}`);
    return new Promise((resolve, reject) => {
      this.#tasks.set(task, () => HARNESS.after(0, () => resolve({ status: 504, body: { message: 'disconnected' } })));
      task.run(() => this.#serve(method, path, options)).then(resolve, reject);
    });
  }

  async #serve(method: string, path: string, { body, token, via = 'clients' }: RequestOptions): Promise<Reply> {
    const text = typeof body === 'object' ? JSON.stringify(body) : body;
    const headers = {
      authorization: `Bearer ${token ?? this.#keys.operatorToken}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      ...(text !== undefined && { 'content-length': String(Buffer.byteLength(text)) }),
    };
    const request = new Request(`https://test${path}`, { method, headers, body: text });
    const route = async (): Promise<Response> => this.#routers[via].route(request);
    const response = await route().catch((error: unknown) => this.#code.isolates[via].errorResponse(error, request));
    const isJson = response.headers.get('content-type')?.split(';')[0] === 'application/json';
    return { status: response.status, body: await (isJson ? response.json() : response.text()) };
  }
}
