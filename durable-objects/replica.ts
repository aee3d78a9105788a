import { DurableObject } from 'cloudflare:workers';
import type { Bindings } from '../src/protocol/bindings.ts';
import { traitsOf } from '../src/protocol/cluster-traits.ts';
import { codeVersionOf } from '../src/protocol/code-version.ts';
import { parseReplicaUrl, type ReplicaCalls, replicaName } from '../src/protocol/groups/address.ts';
import { epochOf, isFenced, parseTag, tagOf } from '../src/protocol/groups/group.ts';
import type {
  Forwarding,
  Identity,
  JoinRequest,
  JoinResponse,
  PurgeRequest,
  Tombstone,
} from '../src/protocol/groups/join.ts';
import { deployedPlacement, isInFirstLocation, isSpread } from '../src/protocol/groups/placement.ts';
import type { RecoverRequest } from '../src/protocol/groups/recovery.ts';
import { logPlatformError } from '../src/protocol/platform-errors.ts';
import type { ReplicaStats } from '../src/protocol/services/stats.ts';
import { FORMAT } from '../src/protocol/storage/commands.ts';
import { recordedIds } from '../src/protocol/storage/layout.ts';
import { storageErrorCode } from '../src/protocol/storage/storage-error.ts';
import { serveChannel } from '../src/protocol/wire/channel.ts';
import { encodeFailure } from '../src/protocol/wire/messages.ts';
import { call, isSuspectRemembered, OPERATIONS, operationNamed } from '../src/protocol/wire/operations.ts';
import { CALL_HEADER, decodeCallHeader, PROTOCOL_VERSION } from '../src/protocol/wire/version.ts';
import { SHARED_WATCHES, SINGLE_WATCH } from '../src/protocol/wire/watch-streams.ts';
import { isolateMemory } from '../src/util/memory-budget.ts';
import { Driver } from './replica/driver/driver.ts';
import type { Host } from './replica/driver/host.ts';
import { Rejection } from './replica/driver/rejection.ts';
import { Settings } from './replica/driver/settings.ts';
import { CHUNK_BYTES } from './replica/driver/transfer/state-source.ts';
import type { Transport } from './replica/driver/transport.ts';
import { Alarm } from './replica/object/alarm.ts';
import { CallDepth } from './replica/object/call-depth.ts';
import { DatabaseSize } from './replica/object/database-size.ts';
import { LastError } from './replica/object/last-error.ts';
import { LoopNotifier } from './replica/object/loop-notifier.ts';
import { generationIn, LoopsLink } from './replica/object/loops-link.ts';
import { PatientTimer } from './replica/object/patient-timer.ts';
import { repairFromPeers } from './replica/object/peer-repair.ts';
import { type Life, peerTransport } from './replica/object/peer-transport.ts';
import { Peers } from './replica/object/peers.ts';
import { StorageQuota } from './replica/object/quota.ts';
import { WatchSockets } from './replica/object/sockets.ts';
import { SteadyClock } from './replica/object/steady-clock.ts';
import { chargeUnflushed } from './replica/object/unflushed-charge.ts';
import { UsageCount } from './replica/object/usage-count.ts';
import {
  dispatchTable,
  type GroupOperation,
  type LifecycleOperation,
  type ReportOperation,
} from './replica/operations/dispatch.ts';
import { mayPurge, rejectStranger } from './replica/operations/fence.ts';
import { DRIVER_OPERATIONS } from './replica/operations/operations.ts';
import { forceNewGroup, standingOf } from './replica/operations/recovery.ts';
import { countsOf, statsOf } from './replica/operations/stats.ts';
import { nextTombstone, purgeStorage, rejectionResponse, tombstoneResponse } from './replica/operations/tombstone.ts';
import { DamagedError, damage, noteDamage } from './replica/sql/damage.ts';
import { IdentityStore } from './replica/sql/identity.ts';
import { MIGRATIONS } from './replica/sql/migrations.ts';
import { RaftLog } from './replica/sql/raft-log.ts';
import { ResumeStore } from './replica/sql/resume-store.ts';
import { migrate } from './replica/sql/sql.ts';
import { SqlStaging } from './replica/sql/staging.ts';
import { SqlStorage } from './replica/sql/storage.ts';
import { WriteCount } from './replica/sql/write-count.ts';

/** How long a peer may take for one chunk of its state. */
const STATE_TIMEOUT_MS = 5_000;
/** How long a replica waits to restart after a failure. */
const RETRY_MS = 3_000;

interface Running {
  identity: Identity;
  log: RaftLog;
  peers: Peers;
  driver: Driver;
  transport: Transport;
  life: Life;
  settings: Settings;
  size: DatabaseSize | undefined;
  loops: LoopsLink;
}

const leaderOf = ({ driver }: Running): number => driver.leader;

/** The object's own rejections name no leader. The Raft transport tells them from frames by that. */
const ownRejection = (error: unknown): Uint8Array | Promise<never> =>
  error instanceof Rejection ? encodeFailure(error.status, 0) : Promise.reject(error);

/**
 * One replica of one shard. Any call to its address creates the object, so until a `join` gives it an identity it
 * writes nothing, never votes, and responds with `notReplica`. Otherwise a replica that lost its disk could vote twice.
 */
export class Replica extends DurableObject<Bindings> implements ReplicaCalls {
  readonly #sockets: WatchSockets;
  readonly #startedAt = Date.now();
  readonly #identity: IdentityStore;
  #running: Running | undefined;
  #tombstone: Tombstone | undefined;
  readonly #bytes = () => this.ctx.storage.sql.databaseSize;
  readonly #clock = new SteadyClock(this.ctx.storage.kv);
  readonly #timer = new PatientTimer(
    (stalledMs) => this.#tick(stalledMs),
    () => this.#running?.driver.isLeader === true,
    () => this.ctx.storage.sync().catch((error) => logPlatformError("syncing a replica's storage", error)),
    this.#clock.now,
  );
  readonly #writeCount = new WriteCount(this.ctx.storage.kv);
  readonly #usage = new UsageCount(this.ctx.storage, this.env, this.ctx.id.name);
  readonly #resume = new ResumeStore(this.ctx.storage.kv);
  readonly #alarm: Alarm = new Alarm(this.ctx, () => this.ctx.waitUntil(this.#notifier.onOverdue()));
  readonly #depth = new CallDepth(() => this.#alarm.immediately());
  readonly #notifier = new LoopNotifier(() => this.#alarm.immediately(), this.#bytes);
  /** Set until the first input that needs the group: no timer runs, so loading the object starts no election. */
  #dormant: { timerAt: number | undefined } | undefined = { timerAt: undefined };
  /** Open connections for calls. */
  #callers = 0;
  /** A corrupt row is known: calls and Raft frames are rejected until it is repaired. */
  #damaged = false;
  /** Set between a failure and the restart. */
  #isResting = false;
  readonly #lastError = new LastError(this.ctx.storage.kv);

  readonly #lifecycleOperations = dispatchTable<undefined, LifecycleOperation>(
    { join: (_, request) => this.#join(request), purge: (_, request) => this.#purge(request) },
    () => 0,
  );
  readonly #groupOperations = dispatchTable<Running, GroupOperation>(
    {
      raft: ({ transport }, frame, peer) => transport.serve(peer, frame),
      recover: (running, request) => this.#recover(running, request),
      size: () => this.#bytes(),
      status: (running) => this.#status(running),
    },
    leaderOf,
  );
  readonly #reportOperations = dispatchTable<Running, ReportOperation>(
    {
      counts: ({ driver }, prefixes) => countsOf(driver.readServer, this.ctx.storage.kv, prefixes),
      standing: ({ log, driver }) => ({
        ...standingOf(log, driver.state, driver.group),
        lacksOnlyBackgroundWrites: driver.lacksOnlyBackgroundWrites,
      }),
      stats: (running) => this.#stats(running),
    },
    leaderOf,
  );

  constructor(ctx: DurableObjectState, env: Bindings) {
    super(ctx, env);
    this.#sockets = new WatchSockets(ctx, () => this.#activate());
    this.#identity = new IdentityStore(ctx.storage.sql);
    const identity = this.#identity.read();
    this.#tombstone = identity?.tombstone;
    this.#startIfMember(identity);
    if (this.#running !== undefined) this.#alarm.load();
  }

  /** The HTTP entry point: `http://replica/TENANT/SHARD/ID/OPERATION`. */
  override async fetch(request: Request): Promise<Response> {
    const rejection = this.#admit(request.headers.get(CALL_HEADER));
    if (rejection !== undefined) return new Response(rejection);
    const address = parseReplicaUrl(request.url);
    if (address === undefined || address.name !== this.ctx.id.name)
      return new Response('wrong address', { status: 421 });
    const isShared = address.operation === SHARED_WATCHES;
    if ((isShared || address.operation === SINGLE_WATCH) && this.#running !== undefined)
      return this.#sockets.accept(isShared);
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
    this.#usage.request();
    return supported ? undefined : encodeFailure('unsupportedVersion', 0, PROTOCOL_VERSION);
  }

  /** Opens a connection for many calls. The caller closes it when idle, because it keeps this object in memory. */
  #serveCalls(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#callers++;
    serveChannel(
      server,
      (operation, body) => {
        // A peer is billed for the response.
        this.#usage.messages(operation.startsWith(OPERATIONS.raft.name) ? 2 : 1);
        return this.#serve(operation, body);
      },
      () => this.#callers--,
    );
    return new Response(null, { status: 101, webSocket: client });
  }

  /**
   * Serves an operation, and encodes its response or rejection. `?suspect=ID` names a leader that the caller could not
   * reach, and `?from=ID` the calling peer. A peer's group tag precedes either, and `remembered&` the first.
   */
  async #serve(operation: string, body: Uint8Array): Promise<Uint8Array> {
    const [name = '', query] = operation.split('?');
    const lifecycle = this.#lifecycleOperations.get(name);
    // A purge must also work on a damaged replica.
    if (name !== OPERATIONS.purge.name) {
      if (this.#tombstone !== undefined && lifecycle === undefined) return tombstoneResponse(this.#tombstone);
      if (operationNamed(name)?.isPassive === false || this.#running?.driver.isInDoubt) this.#activate();
      if (this.#damaged) return encodeFailure('unavailable', 0);
    }
    if (lifecycle !== undefined) return lifecycle(undefined, body, 0).catch(ownRejection);
    const running = this.#running;
    if (running === undefined)
      return this.#isResting ? encodeFailure('unavailable', 0, this.#lastError.recent) : encodeFailure('notReplica', 0);
    const peer = query === undefined ? 0 : Number(query.slice(query.indexOf('=') + 1));
    if (isSuspectRemembered(query) && running.driver.misses(peer)) return encodeFailure('notLeader', peer);
    const isPeer = name === OPERATIONS.raft.name || name === OPERATIONS.state.name;
    return (
      rejectStranger(running.driver, isPeer ? peer : 0, parseTag(query)) ??
      this.#groupOperations.get(name)?.(running, body, peer).catch(ownRejection) ??
      this.#serveFromStorage(running, name, body, peer)
    );
  }

  async #serveFromStorage(running: Running, name: string, body: Uint8Array, peer: number): Promise<Uint8Array> {
    const { driver, log, peers, life } = running;
    try {
      const report = this.#reportOperations.get(name);
      if (report !== undefined) return await report(running, body, peer);
      const serve = DRIVER_OPERATIONS.get(name);
      if (serve === undefined) throw new Rejection('malformed');
      if (name === OPERATIONS.work.name) this.#usage.outboxRead();
      const { isPassive } = operationNamed(name)!;
      if (isPassive && driver.replaying) await driver.replay();
      // Those are settled in the background. A leader has begun that already.
      const isAside = isPassive && driver.lacksOnlyBackgroundWrites;
      if (isAside && !driver.isLeader) this.ctx.waitUntil(driver.replay().catch((error) => this.#fail(error, life)));
      const response = await serve(driver, body, peer);
      const introduced = isAside ? undefined : peers.introduced;
      if (introduced !== undefined) await introduced;
      return this.#tombstone === undefined ? response : encodeFailure('unknown', 0);
    } catch (error) {
      if (this.#tombstone !== undefined) return encodeFailure('unknown', 0);
      if (error instanceof Rejection) return rejectionResponse(driver, error);
      if (error instanceof DamagedError) {
        this.#fail(error);
        return encodeFailure('unavailable', driver.leader);
      }
      if (error instanceof RangeError) return encodeFailure('malformed', driver.leader);
      if (storageErrorCode(error) === 0) throw error;
      this.#lastError.note(error);
      // A lone replica goes on serving what it can read.
      if (log.members.length > 1) this.#fail(error, life);
      else logPlatformError(`storage of ${this.ctx.id.name}`, error);
      return encodeFailure('unknown', 0, storageErrorCode(error));
    }
  }

  override async webSocketMessage(socket: WebSocket, data: ArrayBuffer | string): Promise<void> {
    this.#usage.messages();
    await this.#sockets.message(socket, data).catch((error) => this.#fail(error));
  }

  override webSocketClose(socket: WebSocket): void {
    if (this.#tombstone === undefined) this.#sockets.gone(socket);
  }

  override webSocketError(socket: WebSocket): void {
    this.webSocketClose(socket);
  }

  /** Returns without awaiting its work, which may itself need the next alarm. */
  override async alarm(): Promise<void> {
    if (this.#tombstone !== undefined) return;
    const kind = this.#alarm.fired();
    this.#depth.entered();
    this.#usage.request();
    this.#activate();
    this.ctx.waitUntil(this.#notifier.onAlarm());
    const driver = this.#running?.driver;
    if (driver === undefined) return;
    // A quiescent driver schedules its housekeeping alarm again at the end of `processReady`.
    if (kind === 'immediate') driver.processReady();
    else this.ctx.waitUntil(driver.wake().catch((error) => this.#alarmFailed(error)));
  }

  #alarmFailed(error: unknown): void {
    if (error instanceof DamagedError) this.#fail(error);
    else logPlatformError(`alarm of ${this.ctx.id.name}`, error);
  }

  #stats(running: Running): ReplicaStats {
    const stats = statsOf({ ...running, writeCount: this.#writeCount }, this.#bytes(), this.#dormant !== undefined);
    const fault = this.#lastError.lasting || undefined;
    const uptimeMs = Date.now() - this.#startedAt;
    return { ...stats, codeVersion: codeVersionOf(this.env), uptimeMs, fault, usage: this.#usage.read() };
  }

  /** The driver's status, the object's start time, and what keeps it in memory (all 0 when idle). */
  #status({ driver, transport }: Running): object {
    const armed = this.#timer.isArmed ? 1 : 0;
    const pending = {
      timers: armed + this.#sockets.timers,
      calls: transport.calls + this.#callers + (this.#notifier.busy ? 1 : 0),
    };
    const status = { ...driver.status(), roundTrips: driver.roundTrips.list(), startedAt: this.#startedAt, pending };
    return { ...status, codeVersion: codeVersionOf(this.env) };
  }

  #join(request: JoinRequest): JoinResponse {
    const { tenant, shard, id } = request;
    if (this.ctx.id.name !== replicaName(tenant, shard, id)) throw new Rejection('malformed');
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
    return identity ?? null;
  }

  async #purge({ tenant, shard, id, ...request }: PurgeRequest): Promise<Tombstone> {
    if (this.ctx.id.name !== replicaName(tenant, shard, id)) throw new Rejection('malformed');
    const driver = this.#running?.driver;
    if (request.forwarding && !mayPurge(this.#identity.read(), request.forwarding)) throw new Rejection('malformed');
    const known = driver === undefined ? [] : [driver.status().highestId, ...recordedIds(driver.layout.current)];
    const generation = (driver && generationIn(driver).number) || this.#tombstone?.generation;
    const tombstone = { ...nextTombstone(this.#tombstone, request, known), generation };
    this.#stop();
    this.#sockets.closeAll();
    this.#alarm.disable();
    this.#tombstone = tombstone;
    this.#damaged = false;
    await purgeStorage(this.ctx.storage, { tenant, shard, id, ...tombstone });
    return tombstone;
  }

  #fenced({ tenant, shard, id }: Identity, forwarding: Forwarding): void {
    if (this.#tombstone !== undefined) return;
    // The survivor gets the same response to a call that it made before the recovery.
    if (!isFenced(forwarding.group?.recovery, id, tagOf(this.#identity.read()?.group))) return;
    console.error(`replica ${this.ctx.id.name} erases itself: its group was recovered without it`);
    const purge = this.#purge({ tenant, shard, id, highestId: id, forwarding });
    this.ctx.waitUntil(purge.catch((error) => logPlatformError('erasing a fenced replica', error)));
  }

  #recover({ identity, log, driver }: Running, { from, recovery }: RecoverRequest): null {
    const epoch = epochOf(identity.group);
    if (epoch === recovery.epoch) return null;
    if (epoch !== from || recovery.survivor !== identity.id) throw new Rejection('malformed');
    try {
      this.ctx.storage.transactionSync(() => {
        const stored = { log, state: driver.state, writeCount: this.#writeCount };
        forceNewGroup(stored, recovery, { isMain: identity.shard === 'main', now: Date.now() });
        this.#identity.setGroup({ id: identity.group?.id, recovery });
      });
    } catch (error) {
      this.#fail(error);
      throw new Rejection('unavailable');
    }
    this.#stop();
    this.#startIfMember(this.#identity.read());
    return null;
  }

  #startIfMember(identity: Identity | undefined): void {
    if (identity?.state !== 'started' || this.#running !== undefined || this.#isResting) return;
    this.#start(identity);
  }

  /** Stops the driver. Its waiters are rejected, and `life` disables whatever it still attempts. */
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
   * After a storage error or a broken invariant, memory may be ahead of the disk. So the replica stops without sending
   * anything, and later restarts from the disk, which has all that it acknowledged.
   */
  #fail(error: unknown, life = this.#running?.life): void {
    if (life?.over || this.#tombstone !== undefined) return;
    if (error instanceof DamagedError) {
      this.#failDamaged(error);
      return;
    }
    console.error('the replica stops and will try again', error);
    this.#stop();
    this.#lastError.note(error);
    this.#isResting = true;
    setTimeout(() => this.#retry(), RETRY_MS);
  }

  #retry(): void {
    this.#isResting = false;
    try {
      this.#startIfMember(this.#identity.read());
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Records the damage durably, then aborts the object. The next instance repairs it. */
  #failDamaged(error: DamagedError): void {
    console.error(error);
    if (this.#damaged) return;
    this.#damaged = true;
    const { storage } = this.ctx;
    noteDamage(storage.sql, error);
    this.ctx.waitUntil(storage.sync().finally(() => this.ctx.abort(String(error))));
  }

  /** A storage error during the start is retried like any other. */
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
    const sql = this.#usage.loading(this.ctx.storage.sql);
    const log = new RaftLog(sql, Object.keys(identity.founders ?? {}).map(Number), undefined, isolateMemory);
    const life: Life = { over: false };
    const settings = new Settings(this.env.GUNWALE_CONFIG, identity.tenant);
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
    const transport = peerTransport(driver, peers, life, settings.together, this.#clock.now);
    const size = traitsOf(identity.tenant).limitedByDefault ? new DatabaseSize(this.#bytes) : undefined;
    const loops = new LoopsLink(this.env, { ...identity, driver, now: this.#clock.now, together: settings.together });
    this.#running = { identity, log, peers, driver, transport, life, settings, size, loops };
    // The watches from before a hibernation have had these entries.
    driver.applyCommitted();
    this.#sockets.start(driver);
    if (driver.isLeader && driver.isInDoubt) this.#activate();
  }

  #peersOf(identity: Identity): Peers {
    const keep = (work: Promise<unknown>): void => this.ctx.waitUntil(work);
    return new Peers(this.env, identity, this.#depth, keep, (successor) => this.#fenced(identity, successor));
  }

  #host({ tenant, shard, id, group }: Identity, life: Life, peers: Peers, settings: Settings): Host {
    const { storage } = this.ctx;
    const placement = deployedPlacement(this.env, tenant);
    const quota = new StorageQuota(this.#bytes, shard.startsWith('events'));
    return {
      id,
      group,
      format: FORMAT,
      chunkBytes: CHUNK_BYTES,
      checkQuota: (state, proposal) => quota.check(state, proposal, settings.limits(state).storageQuotaBytes),
      freeBytes: (state) => settings.limits(state).storageQuotaBytes - this.#bytes(),
      memory: isolateMemory,
      unflushed: chargeUnflushed(this.env, this.ctx.id.name),
      writeCount: this.#writeCount,
      resume: this.#resume,
      defersCompaction: () => this.#running?.size?.isSmall === true,
      prefers: (member) => placement !== undefined && isInFirstLocation(placement, member),
      isSpread: (layout) => !settings.together && isSpread(layout?.placement ?? placement),
      now: this.#clock.now,
      followLog: (time) => this.#clock.follow(time),
      random: () => Math.random(),
      send: (messages: Parameters<Transport['send']>[0]) => {
        if (!life.over) this.#running?.transport.send(messages);
      },
      greetPeers: () => {
        if (life.over || settings.together) return;
        for (const peer of this.#running?.log.members ?? []) if (peer !== id) this.#running?.transport.greet(peer);
      },
      yieldTask: () => scheduler.wait(0),
      transaction: (write: () => void) => {
        if (life.over) throw new Error('the replica was stopped');
        storage.transactionSync(write);
      },
      setTimer: (at: number | undefined) => {
        if (life.over) return;
        if (this.#dormant === undefined && at !== undefined) this.#usage.awake();
        if (this.#dormant === undefined) this.#timer.set(at);
        else this.#dormant.timerAt = at;
      },
      sleep: (alarm: number | undefined) => {
        if (!life.over) this.#sleep(peers, alarm);
      },
      fetchState: async (peer: number, request: Uint8Array) => {
        const { status, result } = await call(peers.link(peer, true), OPERATIONS.state, request, STATE_TIMEOUT_MS);
        if (status !== 'ok') throw new Error(`replica ${peer} gives no state: ${status}`);
        return result();
      },
      forward: (leader, body, timeoutMs, operation) => peers.call(leader, operation, body, timeoutMs),
      orphaned: () => {
        if (!life.over) this.#sockets.dismiss();
      },
      notifyLoops: (checksTelemetry) => {
        if (checksTelemetry) this.#running?.loops.suspectTelemetry();
        if (this.#running !== undefined) this.#notifier.request(this.#running.loops);
      },
      hasTimers: tenant === 'system',
      fail: (error: unknown) => this.#fail(error, life),
    };
  }

  async #repair(identity: Identity): Promise<void> {
    await repairFromPeers(this.ctx.storage, identity.id, this.#peersOf(identity));
    if (this.#tombstone === undefined) this.#start(identity);
  }

  #activate(): void {
    if (this.#dormant === undefined) return;
    this.#timer.set(this.#dormant.timerAt);
    this.#dormant = undefined;
  }

  #tick(stalledMs: number): void {
    try {
      const running = this.#running;
      running?.driver.tick(stalledMs);
      if (!running?.driver.isLeader) return;
      if (running.size?.crossedStep()) this.#notifier.request(running.loops);
      this.#notifier.remind(running.loops, () => running.driver.hasWork);
    } catch (error) {
      this.#fail(error);
    }
  }

  #sleep(peers: Peers, alarm: number | undefined): void {
    this.#sockets.sleep();
    peers.disconnect();
    this.#clock.save();
    // Setting an alarm in the constructor would cancel the one that has caused the start.
    if (alarm !== undefined && this.#dormant === undefined) this.#alarm.schedule(this.#clock.toSystem(alarm));
    this.#usage.asleep();
  }
}
