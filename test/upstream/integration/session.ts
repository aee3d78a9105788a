/** Responds to the calls that shims/remote makes for one test. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Settings } from './packages.ts';
import {
  builtInControllers,
  type Controllers,
  controllerFlags,
  isReplaced,
  type Lease,
  referenceControllers,
} from './servers/controllers.ts';
import { serverFlags } from './servers/flags.ts';
import { newServerFolder } from './servers/folders.ts';
import {
  type Flag,
  flagOf,
  lastValue,
  Rejection,
  type Server,
  type StartServer,
  type Store,
  TOKEN,
} from './servers/server.ts';
import { startCluster } from './servers/shared.ts';
import { startOwnProcess, startReference } from './servers/standalone.ts';

export interface SessionOptions extends Settings {
  reference: boolean;
  /** The test's working folder. */
  cwd: string;
  /** The file for the servers' output. */
  log: string;
}

export type Call =
  | { action: 'folder' }
  | { action: 'start'; dir: string; store: string; args: string[] }
  | { action: 'switch'; args: string[] }
  | { action: 'stop'; id: string }
  | { action: 'release'; lease: Lease }
  | { action: 'hold'; id: string; lease: Lease };

interface Started extends Server {
  flags: readonly Flag[];
  controllers: Controllers;
  /** How many of the test's controllers each lease stands for now. */
  users: Map<Lease, number>;
  isStopped?: boolean;
}

const UNSUPPORTED = /feature-gates|emulat|runtime-config|compatibility-version|not supported|not implemented/;
let storeCount = 0;

export class Session {
  readonly #options: SessionOptions;
  readonly #servers: Started[] = [];
  readonly #stores = new Map<string, Store>();

  constructor(options: SessionOptions) {
    this.#options = options;
  }

  get serverCount(): number {
    return this.#servers.length;
  }

  /** Resolves with the fields of `Reply` in shims/remote. */
  async respond(call: Call): Promise<object | undefined> {
    if (call.action === 'folder') return { dir: newServerFolder() };
    if (call.action === 'start') return this.#start(call.dir, call.store, call.args);
    if (call.action === 'switch') return switchGates(this.#servers.at(-1), call.args);
    if (call.action === 'release') return this.#release(call.lease);
    const server = this.#servers[Number(call.id)]!;
    await (call.action === 'stop' ? stop(server) : hold(server, call.lease));
    return undefined;
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map(stop));
    for (const store of this.#stores.values()) await store.remove?.();
  }

  async #start(folder: string, prefix: string, args: readonly string[]): Promise<object> {
    const { reference, ownProcess, builtIn = [], cwd, log } = this.#options;
    const store = this.#stores.get(prefix) ?? { name: `store-${++storeCount}` };
    this.#stores.set(prefix, store);
    const flags = [...serverFlags(args, folder, cwd), ...(reference ? [] : controllerFlags(builtIn))];
    let server: Server;
    try {
      server = await this.#serve(
        reference ? startReference : ownProcess ? startOwnProcess : startCluster,
        flags,
        store,
      );
    } catch (error) {
      if (!reference && error instanceof Rejection && UNSUPPORTED.test(error.message)) return { skip: error.message };
      throw error;
    }
    const { host } = server;
    const controllers: Controllers = reference
      ? referenceControllers({ host, folder, flags: () => started.flags, log }, builtIn)
      : await builtInControllers(host, builtIn);
    const started: Started = { ...server, flags, controllers, users: new Map() };
    this.#servers.push(started);
    return { id: String(this.#servers.length - 1), host, token: TOKEN, caFile: join(folder, 'apiserver.crt') };
  }

  async #serve(start: StartServer, flags: readonly Flag[], store: Store): Promise<Server> {
    try {
      return await start(flags, store, this.#options.log);
    } catch (error) {
      if (!(error instanceof Rejection)) throw error;
      const words = error.message.split(/\W+/);
      const kept = flags.filter(([name, value]) => name !== 'feature-gates' || !words.includes(value.split('=')[0]!));
      if (this.#options.dropsGates && kept.length < flags.length) return this.#serve(start, kept, store);
      const apis = /--runtime-config: not supported: (.*); set each to false/.exec(error.message)?.[1]?.split(', ');
      if (this.#options.dropsGates && apis !== undefined) {
        const value = [lastValue(flags, 'runtime-config'), ...apis.map((api) => `${api}=false`)].join();
        const others = flags.filter(([name]) => name !== 'runtime-config');
        return this.#serve(start, [...others, ['runtime-config', value]], store);
      }
      // Some flags apply only to a whole process. That would not have the objects of an earlier server.
      if (start === startCluster && store.settings === undefined && !UNSUPPORTED.test(error.message))
        return this.#serve(startOwnProcess, flags, store);
      throw error;
    }
  }

  /** The test starts a controller for its latest server. */
  async #release(lease: Lease): Promise<object> {
    if (!isReplaced(lease, this.#options.builtIn ?? [])) return { builtIn: false };
    const { users, controllers } = this.#servers.at(-1)!;
    users.set(lease, (users.get(lease) ?? 0) + 1);
    if (users.get(lease) === 1) await controllers.start(lease);
    return { id: String(this.#servers.length - 1), builtIn: true };
  }
}

async function switchGates(server: Started | undefined, args: readonly string[]): Promise<undefined> {
  if (server === undefined || server.isStopped) return;
  const isGate = ([name]: Flag): boolean => name === 'feature-gates';
  const gates = args.map(flagOf).filter(isGate);
  if (isDeepStrictEqual(gates, server.flags.filter(isGate))) return;
  server.flags = [...server.flags.filter((flag) => !isGate(flag)), ...gates];
  await server.reconfigure(server.flags);
}

/** The test stops a controller. */
async function hold({ users, controllers, isStopped }: Started, lease: Lease): Promise<void> {
  if (isStopped) return;
  users.set(lease, users.get(lease)! - 1);
  if (users.get(lease) === 0) await controllers.stop(lease);
}

async function stop(server: Started): Promise<void> {
  if (server.isStopped) return;
  server.isStopped = true;
  try {
    for (const [lease, count] of server.users) if (count > 0) await server.controllers.stop(lease);
  } finally {
    await server.stop();
  }
}
