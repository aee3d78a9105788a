import { encodeEntry, type Format, type ProposalHead } from '../../../src/protocol/storage/commands.ts';
import type { RetentionLimits } from '../../keyspace/retention.ts';
import { type Outcome, StateMachine } from '../../keyspace/state.ts';
import type { Storage } from '../../keyspace/storage.ts';
import { Hub, type HubSink } from '../../keyspace/watch.ts';
import { RawNode } from '../../raft/node.ts';
import type { Entry, Membership as Members, Message, Ready } from '../../raft/types.ts';
import { DamagedError } from '../sql/damage.ts';
import type { RaftLog } from '../sql/raft-log.ts';
import type { Staging } from '../sql/staging.ts';
import type { Core } from './core.ts';
import type { Host } from './host.ts';
import { Housekeeping } from './housekeeping.ts';
import { IndexBuilder } from './index-builder.ts';
import { earliest, isSuspended, leaderAlarm } from './leadership/leader-alarm.ts';
import { LeaderSearch, outranks } from './leadership/leader-search.ts';
import { Membership } from './leadership/members.ts';
import { Pairing } from './leadership/pairing.ts';
import { PreferredLeader } from './leadership/preferred-leader.ts';
import { PAIRS, type Report, Reports } from './leadership/reports.ts';
import { RoundTrips } from './leadership/round-trips.ts';
import { ReadBarrier } from './reads/read-barrier.ts';
import { ReadServer, type ReadSource } from './reads/read-server.ts';
import { TailView } from './reads/tail-view.ts';
import { Rejection } from './rejection.ts';
import { SeatLedger } from './seat-ledger.ts';
import { AFTER_WORK_MS, Quiescence } from './sleep/quiescence.ts';
import { loadRestart, saveRestart } from './sleep/stored-commit.ts';
import { StoredLayout } from './stored-layout.ts';
import type { StateHead } from './transfer/chunks.ts';
import { StateTransfer, type TransferOwner } from './transfer/transfer.ts';
import { Forwarder } from './writes/forwarder.ts';
import { Proposer } from './writes/proposer.ts';
import { WriteBack } from './writes/write-back.ts';

const NO_DATA = new Uint8Array(0);
/** How long a group keeps its timers when its members or its leader change, because another change may have to follow. */
const CHANGING_MS = 3_000;
/** Between regions a read would otherwise wait for the rest of the last round, and then for its own. */
const READ_ROUND_SPACING_MS = 10;
/** Heartbeats and their responses are billed; four fit the shortest election timeout. The sizes bound memory. */
const RAFT_SETTINGS = { heartbeatIntervalMs: 250, maxInflightBytes: 2 << 20, maxApplyBytes: 1 << 20 };

/**
 * Drives the Raft core, the log, the state machine and the watchers. Nothing is acknowledged before it is durable, and
 * no request sees a half-processed `Ready`. That rests on four properties of the platform:
 * - Synchronous code is never interleaved, so each decision and its writes contain no `await`.
 * - The output gate holds every message and response until the writes before it are on disk.
 * - An object may end at any `await`. That loses memory and pending responses, but nothing acknowledged.
 * - An alarm may repeat, and is dropped after six failures. So waking is idempotent, and any request does its work.
 */
export class Driver {
  /** Both are replaced when a state transfer is installed. */
  state: StateMachine;
  hub: Hub;
  readonly #host: Host;
  readonly #log: RaftLog;
  readonly #node: RawNode;
  readonly group: Host['group'];
  readonly readBarrier: ReadBarrier;
  readonly readServer: ReadServer;
  readonly tailView: TailView;
  readonly #indexBuilder: IndexBuilder;
  readonly membership: Membership;
  readonly transfer: StateTransfer;
  readonly seats = new SeatLedger(() => this.#host.now());
  readonly roundTrips = new RoundTrips(() => this.#log.members);
  readonly layout = new StoredLayout(() => this.state);
  readonly pairing: Pairing;
  readonly #preferred: PreferredLeader;
  readonly #sink: HubSink;
  #storage: Storage;
  readonly #search: LeaderSearch;
  readonly #housekeeping: Housekeeping;
  readonly #forwarder: Forwarder;
  readonly #writeBack: WriteBack;
  readonly #reports = new Reports();
  readonly #format: Format;
  readonly #proposer: Proposer;
  readonly #shared: Core;
  readonly #quiescence: Quiescence;
  /** The end of the log at the start. */
  readonly #inherited: number;
  /** What its last entries write, if the other keys can be served without them. */
  #keysInDoubt: readonly string[] | undefined;
  readonly #settled = Promise.withResolvers<void>();
  /** Messages that may leave, and wait for those of the next `Ready` so that one call takes both. */
  #persisted: Message[] = [];
  #running = Promise.resolve();
  #busy = false;
  #stopped = false;
  #asleep = false;
  #isStepScheduled = false;
  #isStarting = false;
  #hadLeader = false;
  /** A resumed replica that has exchanged no message may have been deposed, or fenced by a recovery. */
  #hasJustResumed: boolean;

  /** `limits` bound the retained history. Without `staging` this replica accepts no state transfer. */
  constructor(host: Host, log: RaftLog, storage: Storage, sink: HubSink, limits?: RetentionLimits, staging?: Staging) {
    this.#host = host;
    this.group = host.group;
    this.#format = host.format;
    this.#log = log;
    this.#storage = storage;
    this.#sink = sink;
    this.state = this.#stateOf(storage);
    host.followLog(this.state.scalars.time);
    const now = host.now();
    this.hub = new Hub(this.state, sink);
    const { applied } = this.state.scalars;
    const prefers = (id: number) => this.#prefers(id);
    const yieldsTo = (id: number) => outranks(prefers, id, host.id);
    const random = () => host.random();
    const pairsWith = (id: number) => this.pairing.pairsWith(id);
    const resumesAtEntries = () => this.#isSpread && this.#quiescence.isSparse(host.now());
    const hooks = { yieldsTo, pairsWith, resumesAtEntries };
    const config = { ...RAFT_SETTINGS, id: host.id, storage: log, applied, random, now, ...hooks };
    const restart = loadRestart(log, applied, host);
    this.#inherited = log.lastIndex();
    this.#node = new RawNode(config, restart?.point);
    this.#hasJustResumed = this.#node.leader !== 0;
    this.#keysInDoubt = this.#hasJustResumed ? restart?.keysInDoubt : undefined;
    this.#preferred = new PreferredLeader(this.#node, prefers, this.roundTrips);
    this.transfer = new StateTransfer(host, this.#transferOwner(), staging);
    this.#search = new LeaderSearch(this.#node, this.roundTrips, prefers, () => this.#scheduleStep());
    const core = this.#core();
    this.#shared = core;
    this.pairing = new Pairing(core, () => this.#isSpread);
    if (restart?.pairs && this.#hasJustResumed) this.pairing.heard(this.leader, { pairs: PAIRS.active });
    this.#quiescence = new Quiescence(core);
    this.readBarrier = new ReadBarrier(core);
    this.#proposer = new Proposer(core, host, {
      format: this.#format,
      readBarrier: this.readBarrier,
      pairing: this.pairing,
      commonLevel: () => this.#reports.level(log.members, host.id, this.#format.level),
      allKnowRiders: () => log.members.every((id) => id === host.id || this.#reports.knowsRiders(id)),
      isInDoubt: () => this.isInDoubt,
      logTime: () => this.#logTime(),
    });
    const source: ReadSource = {
      state: () => (this.#stopped ? undefined : this.state),
      leader: () => this.leader,
      pin: (reader, revision, isFinished) =>
        this.#housekeeping.pins.note(this.#logTime(), reader, revision, isFinished),
    };
    this.readServer = new ReadServer(host, source);
    this.tailView = new TailView(host, { ...source, storage: () => this.#storage, log, format: this.#format });
    this.#indexBuilder = new IndexBuilder(core);
    this.membership = new Membership(core);
    this.#housekeeping = new Housekeeping(core, limits, () => host.freeBytes(this.state));
    this.#forwarder = new Forwarder(host);
    this.#writeBack = new WriteBack(core, host);
    this.#arm();
  }

  get leader(): number {
    return this.#node.leader;
  }

  get isLeader(): boolean {
    return this.#node.isLeader;
  }

  /** How many others make a majority together with this replica, if any do; undefined while the membership changes. */
  get majorityOfOthers(): number | undefined {
    const { voters, learners, votersOutgoing } = this.#log.membership;
    return votersOutgoing.length + learners.length > 0 ? undefined : Math.floor(voters.length / 2);
  }

  #prefers(id: number): boolean {
    return this.layout.prefers(id) ?? this.#host.prefers(id);
  }

  get #isSpread(): boolean {
    return this.#host.isSpread(this.layout.current);
  }

  /** Cheaper than {@link status}. */
  get standing(): Pick<RawNode, 'role' | 'term'> {
    return this.#node;
  }

  get hasJustResumed(): boolean {
    return this.#hasJustResumed;
  }

  /** Whether no timer runs: until the next input nothing changes, and the replica may be evicted. */
  get asleep(): boolean {
    return this.#asleep;
  }

  /** Whether entries of the previous instance are not applied again yet. */
  get isInDoubt(): boolean {
    return this.state.scalars.applied < Math.min(this.#inherited, this.#log.lastIndex());
  }

  /** Whether more than leases and events is in doubt, so that the state must not be served yet. */
  get replaying(): boolean {
    return this.isInDoubt && (this.#keysInDoubt === undefined || this.#node.applied < this.#node.commit);
  }

  /** Whether entries are not applied yet, but can change only leases and events. */
  get lacksOnlyBackgroundWrites(): boolean {
    return this.isInDoubt && !this.replaying && this.#log.lastIndex() === this.#inherited;
  }

  /** At the start: applies the entries that are stored as committed, which needs no quorum. A leader sends the rest again. */
  applyCommitted(): void {
    this.#isStarting = true;
    if (this.#node.applied < this.#node.commit) this.processReady();
    this.#isStarting = false;
    this.#writeBack.replayed();
    if (this.isLeader && this.isInDoubt) this.readBarrier.pendingWrites.add(this.#keysInDoubt!, this.#settled.promise);
  }

  /** Waits for the replay. Without a quorum it gives up, and the state stays stale. */
  async replay(): Promise<void> {
    await this.confirm();
  }

  /** Whether a quorum confirms that the applied state is current. */
  async confirm(): Promise<boolean> {
    try {
      await this.readBarrier.readable({ type: 'linearizable' }, 0);
      return true;
    } catch (error) {
      if (error instanceof Rejection) return false;
      throw error;
    }
  }

  entry(index: number): Entry | undefined {
    if (index < this.#log.firstIndex() || index > this.#log.lastIndex()) return undefined;
    return this.#log.entries(index, index + 1, Number.POSITIVE_INFINITY)[0];
  }

  /** Sent to peers with every Raft frame. */
  report(): Report {
    const { confirmed } = this.#reports;
    return {
      level: this.#format.level,
      checkpoint: this.state.checkpoints.latest,
      confirmed,
      paged: this.#housekeeping.holdPaged(),
      pinned: this.#housekeeping.pins.oldestOwn(this.#logTime()),
      pairs: this.pairing.report,
      quorumMs: this.#preferred.quorumMs,
      riders: true,
      sleep: this.#quiescence.report,
    };
  }

  /** Processes a peer's report. Fails this replica if its state differs from the majority's or the leader's. */
  heard(peer: number, report: Report): void {
    this.#node.setElectionTimeout(this.roundTrips.timeouts.election);
    this.#node.setReadRoundSpacing(this.#isSpread ? READ_ROUND_SPACING_MS : Number.POSITIVE_INFINITY);
    this.pairing.heard(peer, report);
    this.#housekeeping.hold(report.paged);
    this.#housekeeping.pins.heard(this.#logTime(), peer, report.pinned);
    if (this.#preferred.heard(peer, report.quorumMs, this.#host.now())) this.#scheduleStep();
    this.#quiescence.heard(peer, report);
    const { awakeUntil } = this.#preferred;
    if (this.isLeader && awakeUntil > this.#host.now()) this.#quiescence.stayAwake(awakeUntil);
    if (this.#preferred.shouldMeasure(this.#host.now())) this.#host.greetPeers();
    const verdict = this.#reports.heard(peer, report, this.state.checkpoints, this.#log.members);
    if (verdict?.type === 'outvoted')
      this.#host.fail(new DamagedError('state', verdict.index, 'diverged from the majority'));
    else if (verdict !== undefined && verdict.peer === this.#node.leader)
      this.#host.fail(new Error(`the state differs from that of the leader, ${verdict.peer}`));
  }

  status() {
    const { highestId } = this.#log;
    const firstIndex = this.#log.firstIndex();
    const log = { firstIndex, logBytes: this.#log.bytes };
    return { ...this.#node.status(), ...log, highestId, scalars: this.state.scalars, watchers: this.hub.size };
  }

  /** Steps a peer's messages. Resolves once their effects are written and the responses are passed to the host. */
  async step(messages: readonly Message[]): Promise<void> {
    const now = this.#host.now();
    for (const message of messages) {
      this.#quiescence.received(message, now);
      this.#search.contest(message, now);
      this.#node.step(message, now);
    }
    this.#hasJustResumed &&= messages.length === 0;
    this.processReady();
    await this.#running;
  }

  /** The last messages to a peer may have been lost. */
  unreachable(peer: number): void {
    this.#node.reportUnreachable(peer);
    this.#preferred.unreachable(peer);
    this.pairing.unreachable(peer);
    if (peer === this.#node.leader) this.readBarrier.rejectReads();
  }

  /** Runs everything that is due. `stalledMs` is how long the process was stalled since the last tick. */
  tick(stalledMs = 0): void {
    const now = this.#host.now();
    if (stalledMs > 0) this.#node.reportStall(stalledMs, now);
    // First, because a heartbeat that is due at the same time would prevent it.
    if (now >= (this.#quietAt(now) ?? Infinity)) this.#tryQuiesce(now);
    this.#node.tick(now);
    this.#indexBuilder.tick(now);
    this.readBarrier.tick(now);
    this.#proposer.tick(now);
    this.#writeBack.runIfDue();
    if (this.#housekeeping.isDue(now)) this.#keepHouse(now);
    this.#raiseLevel(now);
    if (this.#search.orphaned(now)) this.#host.orphaned();
    this.#search.tick(now);
    this.processReady();
  }

  /** Proposes a batch as the Worker encoded it. */
  propose(payload: Uint8Array, suspect: number): Promise<Outcome> {
    return this.#proposer.propose(payload, suspect);
  }

  /** See {@link Proposer.outcomeOf}. */
  outcomeOf(head: ProposalHead): Promise<Outcome> {
    return this.#stopped ? Promise.reject(new Rejection('unavailable')) : this.#proposer.outcomeOf(head);
  }

  /** See {@link LeaderSearch.misses}. */
  misses(suspect: number): boolean {
    return this.#search.misses(suspect);
  }

  /**
   * Forwards a call for a Worker that could not reach the leader. Undefined unless this replica follows `suspect` and
   * has capacity. Rejects with `unknown` without a response: the leader may have appended the proposal.
   */
  forward(suspect: number, payload: Uint8Array, operation: string): Promise<Uint8Array> | undefined {
    if (!this.#search.follows(suspect) || this.#forwarder.isFull) return undefined;
    return this.#forwarder.send(suspect, payload, this.roundTrips.timeouts.forward, operation);
  }

  /** One step of deleting the log up to `index` and all compacted history, spare rows included. Returns whether it is done. */
  async sweep(index: number): Promise<boolean> {
    while (this.#busy && !this.#stopped) await this.#running;
    if (this.#stopped) throw new Rejection('unavailable');
    const done = this.#housekeeping.sweep(index);
    this.processReady();
    return done;
  }

  #raiseLevel(now: number): void {
    const level = this.#reports.level(
      this.#log.members,
      this.#host.id,
      this.#format.automaticLevel ?? this.#format.level,
    );
    if (this.#node.isLeader) this.#housekeeping.raiseLevel(level, now);
  }

  #keepHouse(now: number): void {
    this.#housekeeping.run(now, this.#logTime());
  }

  /** Wakes a sleeping replica for its alarm. */
  async wake(): Promise<void> {
    if (this.#node.isLeader && this.hasWork) this.#host.notifyLoops();
    await this.#findLeader(0);
    if (this.#node.isLeader) await this.readBarrier.linearizable();
    this.#keepHouse(this.#host.now());
    this.processReady();
  }

  /** For a caller that suspects the controllers' object, or the Telemetry object, to be lost. */
  remindLoops(checksTelemetry: boolean): void {
    this.#host.notifyLoops(checksTelemetry);
  }

  /** Processes `Ready`s until none is left. Only one loop runs at a time, and it picks up later input. */
  processReady(): void {
    if (this.#busy) return;
    this.#running = this.#run().catch((error) => this.#host.fail(error));
  }

  async #run(): Promise<void> {
    this.#busy = true;
    this.#asleep = false;
    this.#submit();
    let yielded = false;
    while (!yielded && this.#node.hasReady()) {
      // These messages depend on no unwritten state. A leader sends entries before it writes them, which is safe
      // because it counts itself only afterwards. It yields first, or the output gate would hold them for that write.
      const ready = this.#node.ready();
      this.#host.send(this.#persisted.length > 0 ? [...this.#persisted.splice(0), ...ready.messages] : ready.messages);
      if (this.#hasJustResumed && ready.messages.some(({ type }) => type === 'read-index')) {
        this.#hasJustResumed = false;
        this.#host.greetPeers();
      }
      yielded = ready.entries.length > 0 && ready.messages.length > 0 && this.#node.isLeader;
      if (yielded) await this.#host.yieldTask();
      this.#handleReady(ready);
      this.#submit();
    }
    if (this.#persisted.length > 0) this.#host.send(this.#persisted.splice(0));
    this.#busy = false;
    this.#quiescence.stepped(this.#host.now(), !this.readBarrier.pending);
    this.#arm();
    // Under load there is always more. One endless run would never set the timer, nor release the frames that await it.
    if (yielded && this.#node.hasReady()) this.processReady();
  }

  /** Gives the Raft core the proposals and reads that have arrived since its last `Ready`. */
  #submit(): void {
    const now = this.#host.now();
    this.#proposer.flush(now);
    this.readBarrier.ask(now);
  }

  /** See {@link Core.scheduleStep}. */
  #scheduleStep(): void {
    if (this.#isStepScheduled || this.#busy) return;
    this.#isStepScheduled = true;
    this.#host
      .yieldTask()
      .then(() => {
        this.#isStepScheduled = false;
        this.processReady();
      })
      .catch((error) => this.#host.fail(error));
  }

  /**
   * Persists, applies and advances synchronously, so that no other event sees part of it. The transaction need not be
   * on disk when the core is told so: the output gate holds all later output until it is, and if the write fails, the
   * object ends and that output is never sent.
   */
  #handleReady(ready: Ready): void {
    if (ready.hardState !== undefined) this.#log.noteHardState(ready.hardState);
    // What replaces those entries may write anything.
    if ((ready.entries[0]?.index ?? Infinity) <= this.#inherited) this.#keysInDoubt = undefined;
    if (ready.mustSync) {
      this.#host.transaction(() => {
        this.#log.append(ready.entries, ready.mark);
        this.#log.writeHardState();
      });
      this.#writeBack.runIfDue();
    }
    const appliedBytes = this.#apply(ready.committedEntries, ready.membership);
    this.#node.advance(ready);
    this.#persisted = ready.messagesAfterPersist;
    this.readBarrier.settle(ready, this.#isStarting || this.isInDoubt);
    this.#writeBack.applied(ready.committedEntries.length, appliedBytes);
    if (ready.softState?.role === 'leader' && this.#hadLeader)
      this.#quiescence.stayAwake(this.#host.now() + CHANGING_MS);
    this.#hadLeader ||= this.#node.leader !== 0;
    if (this.#node.leader !== 0) this.#search.end();
    if (ready.softState?.role === 'leader' && this.#inheritsWork) this.#host.notifyLoops();
    if (ready.wantedSnapshot !== undefined) this.transfer.receive(ready.wantedSnapshot.from);
  }

  /** The last leader may have stopped before its notification, or the first location is lost with the loops' timers. */
  get #inheritsWork(): boolean {
    const { id, hasTimers } = this.#host;
    return this.state.hasWork() || (hasTimers && this.#isSpread && !this.#prefers(id));
  }

  #stateOf(storage: Storage): StateMachine {
    return new StateMachine(storage, this.#format, (write) => this.#host.transaction(write), this.#host.memory);
  }

  #transferOwner(): TransferOwner {
    return {
      node: this.#node,
      storage: () => this.#storage,
      head: () => {
        this.#writeBack.flush();
        this.state.pinned = true;
        const { membership, highestId } = this.#log;
        const scalars = { ...this.state.scalars };
        const index = scalars.applied;
        const skips = this.#host.writeCount.skips;
        return { index, term: this.#log.term(index)!, membership, highestId, scalars, skips };
      },
      idle: async () => {
        while (this.#busy && !this.#stopped) await this.#running;
      },
      replace: (head, install) => this.#replace(head, install),
      fail: (error) => this.#host.fail(error),
    };
  }

  #core(): Core {
    return {
      node: this.#node,
      log: this.#log,
      transfer: this.transfer,
      now: () => this.#host.now(),
      random: () => this.#host.random(),
      state: () => this.state,
      findLeader: (suspect) => this.#findLeader(suspect),
      propose: (kind, payload, now, keys = []) => this.#proposer.proposeOwn(this.#encode(kind, payload), keys, now),
      touch: (now) => {
        this.#quiescence.requested(now);
        if (this.majorityOfOthers === undefined) this.#quiescence.stayAwake(now + CHANGING_MS);
      },
      scheduleStep: () => this.#scheduleStep(),
      arm: () => this.#arm(),
    };
  }

  /** Installs a transferred state. Watches move to other replicas, and pending proposals are rejected. */
  #replace(head: StateHead, install: () => Storage): void {
    this.#host.orphaned();
    this.#host.transaction(() => {
      this.#storage = install();
      this.#log.install(head, head.highestId);
      if (head.skips !== undefined) this.#host.writeCount.inherit(head.skips);
    });
    this.#keysInDoubt = undefined;
    this.state = this.#stateOf(this.#storage);
    this.hub = new Hub(this.state, this.#sink);
    this.layout.invalidate();
    this.#housekeeping.inherited();
    this.#writeBack.inherited();
    this.#proposer.giveUp();
    this.#node.restore(head, this.#host.now());
    this.readBarrier.applied(this.#host.now());
    this.processReady();
  }

  /** Rejects all waiters and stops for good. Pending proposals may still commit through other replicas. */
  stop(): void {
    this.#stopped = true;
    this.#busy = true;
    this.#proposer.stop();
    this.readBarrier.stop();
    this.#settled.resolve();
    this.#writeBack.stop();
    this.tailView.release();
    this.#log.cache.clear();
    this.#search.end();
  }

  /**
   * Applies entries. A new membership is written at once, together with the applied index, so that they agree after a
   * restart. Returns the size of the entries plus that of the stored records that they replace.
   */
  #apply(entries: readonly Entry[], membership: Members | undefined): number {
    if (entries.length === 0) return 0;
    const compacted = this.state.scalars.compacted;
    const { state } = this;
    for (const entry of entries) {
      const [{ advancedTo }, { revision }] = [state, state.scalars];
      const outcome = state.apply(entry.index, entry.type === 'normal' ? entry.data : NO_DATA);
      this.#proposer.applied(entry, outcome);
      // Entries that are replayed together can be hours apart.
      if (this.#isStarting && state.scalars.revision > revision) this.#housekeeping.grown(0);
      if (state.advancedTo !== advancedTo) this.#host.writeCount.skipped(state.advancedFrom, state.advancedTo);
    }
    if (membership !== undefined) {
      this.#quiescence.stayAwake(this.#host.now() + CHANGING_MS);
      this.#host.transaction(() => {
        this.#log.setMembership(membership);
        this.state.flush();
      });
    }
    this.#host.followLog(state.scalars.time);
    if (!this.isInDoubt) this.#settled.resolve();
    const changes = this.state.takeFresh();
    this.layout.applied(changes);
    this.#writeBack.changed(changes);
    this.hub.publish(changes);
    const { compacted: compactedNow } = this.state.scalars;
    if (compactedNow > compacted) this.hub.progressBelow(compactedNow);
    if (changes.length > 0) {
      const bytes = changes.reduce((sum, { version }) => sum + version.record.length, 0);
      this.#housekeeping.grown(bytes);
      this.readBarrier.applied(this.#host.now());
    }
    if (this.state.takeWork() && !this.#isStarting) {
      this.#quiescence.stayAwake(this.#host.now() + AFTER_WORK_MS);
      if (this.#node.isLeader) this.#host.notifyLoops();
    }
    let replacedBytes = 0;
    for (const { replaced } of changes)
      if (replaced !== undefined && replaced.revision <= state.storedRevision) replacedBytes += replaced.record.length;
    return entries.reduce((sum, { data }) => sum + data.length, replacedBytes);
  }

  /** See {@link Core.findLeader}. */
  async #findLeader(suspect: number): Promise<void> {
    if (this.#stopped) throw new Rejection('unavailable');
    const now = this.#host.now();
    const found = this.#search.find(suspect, now);
    if (found === undefined) return;
    this.#arm();
    await found;
    if (this.#stopped) throw new Rejection('unavailable');
  }

  /** Encodes an entry at the feature level in force, which every member reads. */
  #encode(kind: number, payload: Uint8Array): Uint8Array {
    return encodeEntry(kind, this.#logTime(), payload, this.state.scalars.level);
  }

  #logTime(): number {
    return Math.max(this.#host.now(), this.state.scalars.time);
  }

  /** When a leader quiesces. Undefined while it waits for an input, as from a follower that is behind. */
  #quietAt(now: number): number | undefined {
    if (!this.#node.isLeader || this.#node.isQuiescent) return undefined;
    const { notBefore } = this.#quiescence;
    if (now < notBefore) return notBefore;
    return !this.#proposer.pending && !this.readBarrier.pending && this.#node.canQuiesce() ? now : undefined;
  }

  #tryQuiesce(now: number): void {
    this.#keepHouse(now);
    this.#raiseLevel(now);
    this.#quiescence.quiesce();
  }

  /** Sets the timer to the earliest deadline. Without one, prepares for hibernation. */
  #arm(): void {
    const now = this.#host.now();
    let next = earliest(this.#node.nextDeadline(), this.#writeBack.deadline(now));
    next = earliest(next, earliest(this.readBarrier.deadline, this.#search.deadline));
    next = earliest(next, earliest(this.#indexBuilder.deadline, this.#proposer.deadline));
    if (this.#node.isLeader && !this.#node.isQuiescent)
      next = earliest(next, earliest(this.#housekeeping.deadline, this.#quietAt(now)));
    this.#host.setTimer(next);
    this.#asleep = next === undefined;
    this.hub.catchUp(now, this.#asleep);
    if (next !== undefined) return;
    if (this.#node.applied === this.#node.commit)
      saveRestart(this.#shared, this.#host, { resumes: this.#isSpread, pairs: this.pairing.followsActive });
    this.#log.cache.clear();
    this.#writeBack.slept();
    this.#host.sleep(this.#node.isLeader ? leaderAlarm(this.#host, this.state, this.#housekeeping) : undefined);
  }

  /** Whether the control loops may have something to do. */
  get hasWork(): boolean {
    return this.state.hasWork() && !isSuspended(this.state);
  }
}
