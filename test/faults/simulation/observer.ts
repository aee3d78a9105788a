import { crc32 } from 'node:zlib';
import type { Change as Applied } from '../../../durable-objects/keyspace/state.ts';
import type { Entry, Membership } from '../../../durable-objects/raft/types.ts';
import type { Driver } from '../../../durable-objects/replica/driver/driver.ts';
import type { RaftLog } from '../../../durable-objects/replica/sql/raft-log.ts';
import { COMMAND_LEVEL } from '../../../src/protocol/storage/commands.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import { MemoryBudget } from '../../../src/util/memory-budget.ts';
import type { Change } from '../../support/history/index.ts';
import type { Jump } from './history.ts';
import { type Witness, watching } from './observed.ts';
import type { ReplicaObject } from './replica-object.ts';
import { Violation, type World } from './world.ts';

/** Bytes of a chunk of state: a few records, so that there are many. */
const CHUNK_BYTES = 1_500;

const decoder = new TextDecoder();

/** Under what each type of message is counted. */
const COUNTS = new Map<string, string>();

function countOf(type: string): string {
  const known = COUNTS.get(type);
  if (known !== undefined) return known;
  COUNTS.set(type, `message: ${type}`);
  return countOf(type);
}

/** What the observer remembers of one replica. */
interface Seen {
  object: ReplicaObject;
  witness: Witness;
  driver: Driver | undefined;
  log: RaftLog | undefined;
  /** Term of every durable entry, by index; the log may have been truncated since. */
  durable: number[];
  /** Index of the newest state of another replica that it durably took for its own. */
  installed: number;
  /** Up to here its log is known to have all that was committed. */
  complete: number;
  role: string;
  term: number;
}

/** What applying one entry made of the state. */
interface Applying {
  term: number;
  digest: number;
  scalars: readonly number[];
  /** The members before the entries that were applied together with it. */
  membership: Membership;
}

/** All of a version that replicas must agree on. */
interface Facts {
  revision: number;
  /** Of key, record and whether it is a deletion. */
  digest: number;
  /** First revision of the batch that made it. */
  batch: number;
}

/**
 * Watches every replica from inside and fails the run when one of Raft's properties (figure 3 of the paper) does not
 * hold. What a replica did before its disk had it counts only once that is durable: until then nobody can know of it.
 */
export class Observer {
  /** The committed history. */
  readonly changes = new Map<number, Change>();
  /** Where the committed revision jumped, in order. */
  readonly jumps: Jump[] = [];
  /** Called when a leader appends a change of the members. */
  changing: () => void = () => undefined;
  readonly #world: World;
  /** Shared by the replicas of one run. A small one keeps their caches evicting. */
  readonly #memory: MemoryBudget;
  readonly #knewNext: (id: number) => boolean;
  readonly #seen = new Map<ReplicaObject, Seen>();
  readonly #leaders = new Map<number, string>();
  /** Of every entry ever written, by term and index: its digest and the term of the one before it, as one number. */
  readonly #entries = new Map<number, number>();
  /** By index. `committedIn`: the term of the replica that applied it first, in which it was committed at the latest. */
  readonly #applied: (Applying & { committedIn: number })[] = [];
  /** Of every version of a record: all that must be the same everywhere. */
  readonly #versions = new Map<number, Facts>();
  /** Entries that a leader committed while a change of membership was waiting to be applied, with the members until then. */
  readonly #committedBy = new Map<number, Membership>();
  #level = COMMAND_LEVEL;

  /** `knewNext`: whether the code of a replica has ever known the next feature level. */
  constructor(world: World, knewNext: (id: number) => boolean) {
    this.#world = world;
    this.#memory = new MemoryBudget(world.pick([256 << 10, 48 << 20]));
    this.#knewNext = knewNext;
    watching.witness = () => this.#whose().witness;
  }

  /** A replica's code is about to start. */
  starting(object: ReplicaObject): void {
    this.#of(object);
  }

  ended(object: ReplicaObject): void {
    const seen = this.#of(object);
    seen.driver = undefined;
    seen.log = undefined;
  }

  /** Whether any entry is durably applied. */
  get hasCommitted(): boolean {
    return this.#applied.length > 0;
  }

  driverOf(object: ReplicaObject): Driver | undefined {
    return this.#seen.get(object)?.driver;
  }

  #of(object: ReplicaObject): Seen {
    const known = this.#seen.get(object);
    if (known !== undefined) return known;
    const nothing = { driver: undefined, log: undefined, durable: [], installed: 0, complete: 0 };
    const seen = { object, ...nothing, role: 'follower', term: 0 } as Omit<Seen, 'witness'> as Seen;
    seen.witness = this.#witness(seen);
    this.#seen.set(object, seen);
    return seen;
  }

  /** Whose code runs. */
  #whose(): Seen {
    const { current } = this.#world;
    for (const seen of this.#seen.values())
      if (seen.object.life !== undefined && seen.object.life === current) return seen;
    throw new Error('a part of a replica was made by nobody');
  }

  #witness(seen: Seen): Witness {
    const { object } = seen;
    /** First revision of the batch that made a version, from its being applied until it is published. */
    const batches = new Map<number, number>();
    let before: Membership | undefined;
    return {
      special: () => ({ format: object.format, chunkBytes: CHUNK_BYTES, memory: this.#memory }),
      created: (driver) => {
        seen.driver = driver;
      },
      opened: (log) => {
        seen.log = log;
        seen.complete = Math.min(seen.complete, log.lastIndex());
      },
      stepped: (messages) => {
        for (const { type } of messages) this.#world.count(countOf(type));
      },
      reading: () => this.#readCheck(object),
      appended: (entries) => this.#appended(seen, entries),
      entered: ({ votersOutgoing, learners }) => {
        if (before !== undefined && seen.driver?.isLeader) this.#noteCommitted(seen.driver, before);
        const kind = votersOutgoing.length > 0 ? 'joint' : learners.length > 0 ? 'with a learner' : 'voters only';
        this.#world.count(`membership: ${kind}`);
      },
      installed: ({ index }) => {
        this.#world.count('state: taken over');
        seen.complete = 0;
        object.disk.note(() => {
          seen.installed = index;
          seen.durable.length = 0;
        });
      },
      applied: (state, index, data, first) => {
        const { revision, level } = state.scalars;
        const jump = revision >= first && state.advancedTo === revision && { from: state.advancedFrom, to: revision };
        for (let made = first; made <= (jump ? jump.from : revision); made++) batches.set(made, first);
        if (!jump && revision > first && state.version(revision)?.made)
          this.#world.count('log: proposals share an entry');
        if (jump) object.disk.note(() => this.#jumped(jump));
        const { membership } = seen.log!;
        before = membership;
        if (level > this.#level) this.#levelRaised(level, membership);
        const scalars = Object.values(state.scalars);
        const applying = { term: seen.log!.term(index) ?? -1, digest: crc32(data), scalars, membership };
        object.disk.note(() => this.#checkApplied(seen, index, applying));
      },
      published: (changes) => {
        if (changes.length === 0) return;
        const facts = changes.map((change) => this.#factsOf(change, batches));
        object.disk.note(() => {
          for (const [at, change] of changes.entries()) this.#checkChange(object, facts[at]!, change);
        });
      },
    };
  }

  #jumped(jump: Jump): void {
    if (jump.to <= (this.jumps.at(-1)?.to ?? 0)) return;
    this.jumps.push(jump);
    this.#world.count('storage: revision jumped');
  }

  #noteCommitted(leader: Driver, membership: Membership): void {
    const { commit, scalars } = leader.status();
    for (let index = scalars.applied + 1; index <= commit; index++) this.#committedBy.set(index, membership);
  }

  /** A linearizable read sees every entry that any replica had applied when it arrived, whichever key it asks for. */
  #readCheck({ name }: ReplicaObject): (applied: number) => void {
    const committed = this.#applied.length - 1;
    return (applied) => {
      if (applied < committed)
        this.#world.fail(this.#violated('stale read', `${name} reads at ${applied}, after ${committed} was applied`));
    };
  }

  #appended(seen: Seen, entries: readonly Entry[]): void {
    const first = entries[0]?.index;
    if (first === undefined) return;
    if (seen.driver?.isLeader && entries.some(({ type }) => type === 'membership')) this.changing();
    const log = seen.log!;
    const facts = entries.map(({ index, data }) => (log.term(index - 1) ?? 0) * 2 ** 32 + crc32(data));
    const check = () => {
      for (const [at, entry] of entries.entries()) this.#checkMatching(seen.object, entry, facts[at]!);
    };
    // A crash may undo a leader's entries before anybody has seen them: a sole voter's, or the first after a resume point.
    if (seen.driver?.isLeader) seen.object.disk.note(check);
    else check();
    seen.complete = Math.min(seen.complete, first - 1);
    seen.object.disk.note(() => {
      seen.durable.length = Math.min(seen.durable.length, first);
      for (const { index, term } of entries) seen.durable[index] = term;
    });
  }

  /** Log matching: an entry of a term at an index is the same everywhere, and so is all before it. */
  #checkMatching({ name }: ReplicaObject, { index, term }: Entry, facts: number): void {
    const key = term * 2 ** 32 + index;
    const known = this.#entries.get(key);
    if (known === undefined) this.#entries.set(key, facts);
    else if (known !== facts)
      throw this.#violated('log matching', `${name} has another entry ${term}/${index}: ${facts}, ${known}`);
  }

  /** Nobody may be left behind: a level is raised once the code of every member has known it. */
  #levelRaised(level: number, { voters, votersOutgoing, learners }: Membership): void {
    this.#level = level;
    this.#world.count('level: raised');
    const left = [...voters, ...votersOutgoing, ...learners].filter((id) => !this.#knewNext(id));
    if (left.length > 0)
      this.#world.fail(this.#violated('feature level', `raised to ${level}, which ${left.join(', ')} never knew`));
  }

  /** State machine safety: all apply the same entry at an index, with the same effect, and a quorum has it on disk. */
  #checkApplied(seen: Seen, index: number, applying: Applying): void {
    const { object } = seen;
    const known = this.#applied[index];
    const { term, digest, scalars } = applying;
    if (known === undefined) {
      const committedIn = seen.driver?.standing.term ?? Number.POSITIVE_INFINITY;
      this.#applied[index] = { ...applying, committedIn };
      this.#checkQuorum(seen, index, applying);
      return;
    }
    if (known.digest !== digest || known.term !== term || !known.scalars.every((value, at) => value === scalars[at])) {
      const detail = `term ${term} ${scalars}, another replica term ${known.term} ${known.scalars}`;
      this.#world.fail(this.#violated('state machine safety', `${object.name} applied at ${index}: ${detail}`));
    }
  }

  /** The members that committed it are those before or after the entries that were applied together. */
  #checkQuorum({ object: { name }, log }: Seen, index: number, { term, membership }: Applying): void {
    const now = log?.membership;
    const ids: number[] = [];
    for (const { object, durable, installed } of this.#seen.values())
      if (durable[index] === term || installed >= index) ids.push(object.id);
    if (now === undefined || isQuorum(this.#committedBy.get(index) ?? membership, ids) || isQuorum(now, ids)) return;
    const text = `${name} applied ${term}/${index}, which only ${ids.join(', ') || 'nobody'} has on disk`;
    this.#world.fail(this.#violated('durability', text));
  }

  #checkChange({ name }: ReplicaObject, facts: Facts, { version }: Applied): void {
    const { revision, digest, batch } = facts;
    const known = this.#versions.get(revision);
    if (known === undefined) {
      this.#versions.set(revision, facts);
      this.changes.set(revision, seenByClients(version, batch));
    } else if (known.digest !== digest || known.batch !== batch) {
      const other = this.changes.get(revision)!;
      const text = `${name} made ${version.key} at ${revision} in ${batch}, another replica ${other.key} in ${known.batch}`;
      this.#world.fail(this.#violated('state machine safety', text));
    }
  }

  #factsOf({ version }: Applied, batches: Map<number, number>): Facts {
    const { revision, key, deleted, record } = version;
    const batch = batches.get(revision) ?? revision;
    batches.delete(revision);
    return { revision, digest: crc32(record, crc32(key, deleted ? 1 : 0)), batch };
  }

  /** After each event of a replica: election safety, and leader completeness when one takes over. */
  check(object: ReplicaObject): void {
    const seen = this.#seen.get(object);
    if (seen?.driver === undefined) return;
    const { role, term } = seen.driver.standing;
    if (role === seen.role && term === seen.term) return;
    if (role !== seen.role) {
      this.#world.count(`role: ${seen.role} to ${role}`);
      this.#world.tell(() => `${object.name}: ${role} in term ${term}`);
    }
    seen.role = role;
    seen.term = term;
    if (role === 'leader') this.#checkLeader(object, seen, seen.log!, term);
  }

  #checkLeader({ name }: ReplicaObject, seen: Seen, log: RaftLog, term: number): void {
    const other = this.#leaders.get(term);
    if (other === undefined) this.#leaders.set(term, name);
    else if (other !== name) throw this.#violated('election safety', `${other} and ${name} both lead in term ${term}`);
    let complete: number | undefined;
    for (let index = Math.max(seen.complete + 1, log.firstIndex()); index < this.#applied.length; index++) {
      const committed = this.#applied[index];
      // An old leader that is still elected need not have what a later one commits.
      if (committed === undefined || committed.committedIn >= term) complete ??= index - 1;
      else if (log.term(index) !== committed.term)
        throw this.#violated(
          'leader completeness',
          `${name} leads in term ${term} and lacks ${committed.term}/${index}`,
        );
    }
    seen.complete = complete ?? this.#applied.length - 1;
  }

  #violated(property: string, detail: string): Violation {
    return new Violation(`${property}: ${detail}`);
  }
}

/** A version as clients see it. */
function seenByClients({ revision, key, deleted, record }: Applied['version'], batch: number): Change {
  if (deleted) return { revision, key, type: 'delete', value: '', labels: {}, batch };
  const { value, meta } = decodeRecord(record);
  return { revision, key, type: 'put', value: decoder.decode(value), labels: { ...meta.labels }, batch };
}

/** Whether some replicas are a majority of the voters, and of those before while a change is under way. */
function isQuorum({ voters, votersOutgoing }: Membership, ids: readonly number[]): boolean {
  return [voters, votersOutgoing].every((group) => {
    return group.length === 0 || group.filter((id) => ids.includes(id)).length * 2 > group.length;
  });
}
