import { DurableObject } from 'cloudflare:workers';
import { parseReplicaUrl, type ReplicaCalls, replicaName } from '../src/protocol/address.ts';
import type { Bindings } from '../src/protocol/bindings.ts';
import { serveChannel } from '../src/protocol/channel.ts';
import type { Identity, JoinRequest } from '../src/protocol/join.ts';
import { answerWriter, decodeAnswer, encodeFailure } from '../src/protocol/messages.ts';
import { isInFirstLocation, placementOf } from '../src/protocol/placement.ts';
import { logPlatformError } from '../src/protocol/platform-errors.ts';
import { CALL_HEADER, decodeCallHeader, PROTOCOL_VERSION } from '../src/protocol/version.ts';
import { isolateMemory } from '../src/util/memory-budget.ts';
import { Alarm } from './replica/alarm.ts';
import { CallDepth } from './replica/call-depth.ts';
import { DamagedError, damage, noteDamage } from './replica/damage.ts';
import { Driver } from './replica/driver.ts';
import type { Host } from './replica/host.ts';
import { IdentityStore } from './replica/identity.ts';
import { LoopNotifier } from './replica/loop-notifier.ts';
import { MIGRATIONS } from './replica/migrations.ts';
import { OPERATIONS } from './replica/operations.ts';
import { PatientTimer } from './replica/patient-timer.ts';
import { Peers } from './replica/peers.ts';
import { StorageQuota } from './replica/quota.ts';
import { RaftLog, storedMembers } from './replica/raft-log.ts';
import { Refusal } from './replica/refusal.ts';
import { type AskPeers, encodeRowRequest, repair } from './replica/repair.ts';
import { Settings } from './replica/settings.ts';
import { WatchSockets } from './replica/sockets.ts';
import { migrate } from './replica/sql.ts';
import { SqlStaging } from './replica/sql-staging.ts';
import { SqlStorage } from './replica/sql-storage.ts';
import { Transport } from './replica/transport.ts';

/** How often a replica with corrupt rows asks its peers for them. */
const REPAIR_MS = 2_000;
/** How long a peer may take for one chunk of its state. */
const STATE_TIMEOUT_MS = 5_000;
/** How long a replica whose disk failed rests before it tries again. */
const RETRY_MS = 3_000;

interface Running {
  peers: Peers;
  driver: Driver;
  transport: Transport;
  life: Life;
}

/** Whether a driver has been stopped. */
interface Life {
  over: boolean;
}

/**
 * One replica of one shard. It comes to life on whatever address is first called, and stays nothing until a `join` gives
 * it an identity: without one it writes nothing, votes never and answers "not a replica".
 */
export class Replica extends DurableObject<Bindings> implements ReplicaCalls {
  readonly #sockets: WatchSockets;
  readonly #startedAt = Date.now();
  readonly #identity: IdentityStore;
  #running: Running | undefined;
  readonly #timer = new PatientTimer(
    (stalledMs) => this.#tick(stalledMs),
    () => this.#running?.driver.isLeader === true,
    () => this.ctx.storage.sync().catch((error) => logPlatformError("syncing a replica's storage", error)),
  );
  readonly #alarm = new Alarm(this.ctx);
  readonly #depth = new CallDepth(() => this.#alarm.immediately());
  readonly #notifier = new LoopNotifier(this.env, () => this.#alarm.immediately());
  /** Set until the first input that needs the group: no timer runs, so loading the object starts no election. */
  #dormant: { timerAt: number | undefined } | undefined = { timerAt: undefined };
  /** Open connections for calls. */
  #callers = 0;
  /** Something on disk is corrupt: nothing is answered and no message taken in until it is repaired. */
  #damaged = false;
  /** Not to be started before: its disk has just failed. */
  #restAt = 0;

  constructor(ctx: DurableObjectState, env: Bindings) {
    super(ctx, env);
    this.#sockets = new WatchSockets(ctx);
    this.#identity = new IdentityStore(ctx.storage.sql);
    this.#startIfMember(this.#identity.read());
  }

  /** What comes from other processes: `http://replica/TENANT/SHARD/ID/OPERATION`. */
  override async fetch(request: Request): Promise<Response> {
    const rejection = this.#admit(request.headers.get(CALL_HEADER));
    if (rejection !== undefined) return new Response(rejection);
    const address = parseReplicaUrl(request.url);
    if (address === undefined || address.name !== this.ctx.id.name)
      return new Response('wrong address', { status: 421 });
    if (address.operation === 'watch' && this.#running !== undefined) return this.#sockets.accept();
    if (address.operation === 'calls') return this.#serveCalls();
    return new Response(await this.#serve(address.operation, new Uint8Array(await request.arrayBuffer())));
  }

  /** The RPC entry point. */
  async call(operation: string, body: Uint8Array, header?: string): Promise<Uint8Array> {
    return this.#admit(header) ?? this.#serve(operation, body);
  }

  /** Notes an incoming request's depth. Returns the rejection if its version is unknown. */
  #admit(header: string | null | undefined): Uint8Array | undefined {
    const { supported, depth } = decodeCallHeader(header);
    this.#depth.entered(depth);
    return supported ? undefined : encodeFailure('unsupportedVersion', 0, PROTOCOL_VERSION);
  }

  /** Opens a connection for many calls. Who dialled it closes it when idle, since it keeps this object in memory. */
  #serveCalls(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#callers++;
    serveChannel(
      server,
      (operation, body) => this.#serve(operation, body),
      () => this.#callers--,
    );
    return new Response(null, { status: 101, webSocket: client });
  }

  /**
   * Serves an operation; the answer is encoded, refusals included. `?suspect=ID` names a leader that the caller could not
   * reach, `raft?from=ID` the peer that the frame comes from.
   */
  async #serve(operation: string, body: Uint8Array): Promise<Uint8Array> {
    const [name, query] = operation.split('?');
    const passive = operation.startsWith('peek');
    if (!passive || this.#running?.driver.replaying) this.#activate();
    if (this.#damaged) return encodeFailure('unavailable', 0);
    if (name === 'join') return this.#join(JSON.parse(new TextDecoder().decode(body)) as JoinRequest);
    if (this.#running === undefined) return encodeFailure(this.#restAt > Date.now() ? 'unavailable' : 'notReplica', 0);
    const { driver, transport } = this.#running;
    const peer = query === undefined ? 0 : Number(query.slice(query.indexOf('=') + 1));
    if (name === 'raft') return transport.serve(peer, body);
    if (name === 'status') return this.#status(this.#running);
    try {
      const serve = OPERATIONS.get(name!);
      if (serve === undefined) throw new Refusal('malformed');
      if (passive && driver.replaying) await driver.replay();
      return await serve(driver, body, peer);
    } catch (error) {
      if (error instanceof Refusal) return encodeFailure(error.status, driver.leader, error.revision);
      if (error instanceof DamagedError) {
        this.#fail(error);
        return encodeFailure('unavailable', driver.leader);
      }
      if (error instanceof RangeError) return encodeFailure('malformed', driver.leader);
      throw error;
    }
  }

  override async webSocketMessage(socket: WebSocket, data: ArrayBuffer | string): Promise<void> {
    this.#activate();
    await this.#sockets.message(socket, data).catch((error) => this.#fail(error));
  }

  override webSocketClose(socket: WebSocket): void {
    this.#sockets.gone(socket);
  }

  override webSocketError(socket: WebSocket): void {
    this.#sockets.gone(socket);
  }

  /** Returns without awaiting its work, which may itself need the next alarm. */
  override async alarm(): Promise<void> {
    const kind = this.#alarm.fired();
    this.#depth.entered();
    this.#activate();
    this.ctx.waitUntil(this.#notifier.onAlarm());
    const driver = this.#running?.driver;
    if (driver === undefined) return;
    // A quiescent driver schedules its housekeeping again at the end of a turn.
    if (kind === 'immediate') driver.turn();
    else this.ctx.waitUntil(driver.wake().catch((error) => this.#alarmFailed(error)));
  }

  #alarmFailed(error: unknown): void {
    if (error instanceof DamagedError) this.#fail(error);
    else logPlatformError(`alarm of ${this.ctx.id.name}`, error);
  }

  /** JSON: the driver's status, since when this object is in memory, and what keeps it there: all 0 when quiet. */
  #status({ driver, transport }: Running): Uint8Array {
    const armed = this.#timer.isArmed ? 1 : 0;
    const pending = {
      timers: armed + this.#sockets.timers,
      calls: transport.calls + this.#callers + (this.#notifier.busy ? 1 : 0),
    };
    const status = { ...driver.status(), roundTrips: driver.roundTrips.list(), startedAt: this.#startedAt, pending };
    return answerWriter(driver.leader)
      .raw(new TextEncoder().encode(JSON.stringify(status)))
      .finish();
  }

  #join(request: JoinRequest): Uint8Array {
    const { tenant, shard, id } = request;
    if (this.ctx.id.name !== replicaName(tenant, shard, id)) return encodeFailure('malformed', 0);
    const { storage } = this.ctx;
    const identity = storage.transactionSync(() =>
      this.#identity.join(
        request,
        () => migrate(storage.sql, MIGRATIONS),
        () => crypto.randomUUID(),
      ),
    );
    if (identity?.state === 'retired') this.#stop();
    else this.#startIfMember(identity);
    const text = JSON.stringify(identity ?? null);
    return answerWriter(0).raw(new TextEncoder().encode(text)).finish();
  }

  #startIfMember(identity: Identity | undefined): void {
    if (identity?.state !== 'started' || this.#running !== undefined || Date.now() < this.#restAt) return;
    this.#start(identity);
  }

  /** Ends the driver: what waits is given up, and nothing that it still tries has an effect. */
  #stop(): void {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    running.life.over = true;
    running.driver.stop();
    running.peers.disconnect();
    this.#sockets.dismiss();
    this.#timer.set(undefined);
  }

  /**
   * The disk failed, or what is on it contradicts itself. Memory may be ahead of the disk now, so the replica steps down
   * without another word and is built anew from disk later; what it has acknowledged is there.
   */
  #fail(error: unknown, life = this.#running?.life): void {
    if (life?.over) return;
    if (error instanceof DamagedError) {
      this.#failDamaged(error);
      return;
    }
    console.error('the replica stops and will try again', error);
    this.#stop();
    this.#restAt = Date.now() + RETRY_MS;
    setTimeout(() => {
      this.#restAt = 0;
      this.#startIfMember(this.#identity.read());
    }, RETRY_MS);
  }

  /** Builds everything anew from disk, once what is corrupt there is noted durably. */
  #failDamaged(error: DamagedError): void {
    console.error(error);
    if (this.#damaged) return;
    this.#damaged = true;
    const { storage } = this.ctx;
    noteDamage(storage.sql, error);
    this.ctx.waitUntil(storage.sync().finally(() => this.ctx.abort(String(error))));
  }

  /** Whatever the disk refuses, also before the driver runs, is tried again. */
  #start(identity: Identity): void {
    const { sql } = this.ctx.storage;
    try {
      this.ctx.storage.transactionSync(() => migrate(sql, MIGRATIONS));
      this.#damaged = damage(sql).length > 0;
      if (this.#damaged) this.ctx.waitUntil(this.#repair(identity).catch((error) => this.#fail(error)));
      else this.#run(identity);
    } catch (error) {
      this.#fail(error);
    }
  }

  #run(identity: Identity): void {
    const { sql } = this.ctx.storage;
    const log = new RaftLog(sql, Object.keys(identity.founders ?? {}).map(Number), undefined, isolateMemory);
    const life: Life = { over: false };
    const settings = new Settings(this.env.GUNWALE_CONFIG);
    const limits = settings.retention(() => this.#running?.driver.state);
    const peers = this.#peersOf(identity);
    const driver = new Driver(
      this.#host(identity, life, peers, settings),
      log,
      new SqlStorage(sql),
      this.#sockets,
      limits,
      new SqlStaging(sql),
    );
    const transport = new Transport({
      post: (peer, frame, timeoutMs) => {
        const response = peers.post(peer, frame, timeoutMs);
        if (life.over || driver.asleep) peers.disconnect();
        return response;
      },
      isConnected: (peer) => peers.isConnected(peer),
      roundTrips: driver.roundTrips,
      report: () => driver.report(),
      heard: (peer, report) => driver.heard(peer, report),
      step: (messages) => driver.step(messages),
      unreachable: (peer) => driver.unreachable(peer),
      now: () => Date.now(),
      schedule: (ms, run) => void setTimeout(run, ms),
      enough: () => (settings.together ? driver.majorityOfOthers : undefined),
    });
    this.#running = { peers, driver, transport, life };
    this.#sockets.start(driver);
  }

  #peersOf(identity: Identity): Peers {
    return new Peers(this.env, identity, this.#depth, (work) => this.ctx.waitUntil(work));
  }

  #host({ tenant, id }: Identity, life: Life, peers: Peers, settings: Settings): Host {
    const { storage } = this.ctx;
    const placement = placementOf(this.env);
    const quota = new StorageQuota(() => storage.sql.databaseSize);
    return {
      id,
      checkQuota: (state, proposal) => quota.check(state, proposal, settings.limits(state).storageQuotaBytes),
      memory: isolateMemory,
      prefers: (member) => placement !== undefined && isInFirstLocation(placement, member),
      now: () => Date.now(),
      random: () => Math.random(),
      send: (messages: Parameters<Transport['send']>[0]) => {
        if (!life.over) this.#running?.transport.send(messages);
      },
      yieldTask: () => scheduler.wait(0),
      transaction: (write: () => void) => {
        if (life.over) throw new Error('the replica was stopped');
        storage.transactionSync(write);
      },
      setTimer: (at: number | undefined) => {
        if (life.over) return;
        if (this.#dormant === undefined) this.#timer.set(at);
        else this.#dormant.timerAt = at;
      },
      sleep: (alarm: number | undefined) => {
        if (!life.over) this.#sleep(peers, alarm);
      },
      fetchState: async (peer: number, request: Uint8Array) => {
        const answer = decodeAnswer(await peers.call(peer, `state?from=${id}`, request, STATE_TIMEOUT_MS));
        if (answer.status !== 'ok') throw new Error(`replica ${peer} gives no state: ${answer.status}`);
        return answer.payload;
      },
      forward: (leader, proposal, timeoutMs) => peers.call(leader, 'propose', proposal, timeoutMs),
      orphaned: () => {
        if (!life.over) this.#sockets.dismiss();
      },
      pokeLoops: () => this.#notifier.request(tenant),
      fail: (error: unknown) => this.#fail(error, life),
    };
  }

  async #repair(identity: Identity): Promise<void> {
    const { sql } = this.ctx.storage;
    const ask = this.#askPeers(identity);
    for (;;) {
      const left = await repair(sql, ask, (write) => this.ctx.storage.transactionSync(write));
      if (left.length === 0) break;
      console.error(`replica ${identity.id} is stopped: corrupt rows ${JSON.stringify(left)}`);
      await scheduler.wait(REPAIR_MS);
    }
    this.#start(identity);
  }

  #askPeers(identity: Identity): AskPeers {
    const peers = this.#peersOf(identity);
    return async (request, accept) => {
      for (const peer of storedMembers(this.ctx.storage.sql)) {
        if (peer === identity.id) continue;
        try {
          const answer = await peers.call(peer, 'row', encodeRowRequest(request), REPAIR_MS);
          const { status, payload } = decodeAnswer(answer);
          if (status === 'ok' && accept(payload)) return true;
        } catch {
          // This peer cannot help now; another may.
        }
      }
      return false;
    };
  }

  #activate(): void {
    if (this.#dormant === undefined) return;
    this.#timer.set(this.#dormant.timerAt);
    this.#dormant = undefined;
  }

  #tick(stalledMs: number): void {
    try {
      this.#running?.driver.tick(stalledMs);
    } catch (error) {
      this.#fail(error);
    }
  }

  #sleep(peers: Peers, alarm: number | undefined): void {
    this.#sockets.save();
    peers.disconnect();
    if (alarm !== undefined) this.#alarm.schedule(alarm);
  }
}
