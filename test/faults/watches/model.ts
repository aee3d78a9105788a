/** What the server must hold, from the writes that it acknowledged. It uses no code of the server. */
import type { Subject, Values } from './subjects.ts';

export interface State extends Values {
  /** Empty if the subject has no namespaces. */
  namespace: string;
  name: string;
  labels: Record<string, string>;
  /** Unique to the write that made this state. */
  token: string;
}

export interface Write {
  revision: number;
  before: State | undefined;
  after: State | undefined;
  /** On the model's clock: when its first attempt began, and when its outcome was known. */
  sent: number;
  acknowledged: number;
}

export interface Expected {
  type: 'ADDED' | 'MODIFIED' | 'DELETED';
  revision: number;
  state: State;
}

export type Predicate = (state: State) => boolean;

const keyOf = ({ namespace, name }: State): string => `${namespace}/${name}`;

/** The writes to one subject. */
export class History {
  /** In order of revision. */
  readonly #writes: Write[] = [];
  /** From before the first write. */
  readonly origin: number;

  constructor(origin: number) {
    this.origin = origin;
  }

  add(write: Write): void {
    this.#writes.splice(this.#writes.findLastIndex(({ revision }) => revision < write.revision) + 1, 0, write);
  }

  /** The revision that a linearizable request which began at `time` must have reached. */
  floor(time = Infinity): number {
    return this.#writes.findLast(({ acknowledged }) => acknowledged < time)?.revision ?? this.origin;
  }

  /** The highest revision that a response which had begun at `time` can start from. */
  ceiling(time: number): number {
    return (this.#writes.find(({ sent }) => sent > time)?.revision ?? Infinity) - 1;
  }

  /** The selected objects at a revision, in order of key, as a list or the initial events of a watch have them. */
  stateAt(revision: number, selects: Predicate): Expected[] {
    const last = new Map<string, Write>();
    for (const write of this.#writes)
      if (write.revision <= revision) last.set(keyOf((write.after ?? write.before)!), write);
    return [...last.keys()].sort().flatMap((key) => {
      const { after: state, revision } = last.get(key)!;
      return state && selects(state) ? [{ type: 'ADDED', revision, state }] : [];
    });
  }

  /** An object that leaves the selection is deleted as it last matched, under the new revision. */
  eventsAfter(start: number, selects: Predicate): Expected[] {
    return this.#writes.flatMap(({ revision, before, after }): Expected[] => {
      if (revision <= start) return [];
      const was = before !== undefined && selects(before);
      if (after && selects(after)) return [{ type: was ? 'MODIFIED' : 'ADDED', revision, state: after }];
      return was ? [{ type: 'DELETED', revision, state: before }] : [];
    });
  }
}

export class Model {
  readonly #histories = new Map<Subject, History>();
  readonly #revisions = new Set<number>();
  readonly #origin: number;
  #clock = 0;

  constructor(origin: number) {
    this.#origin = origin;
  }

  /** A logical clock, so that no verdict depends on how long anything took. */
  tick(): number {
    return ++this.#clock;
  }

  of(subject: Subject): History {
    if (!this.#histories.has(subject)) this.#histories.set(subject, new History(this.#origin));
    return this.#histories.get(subject)!;
  }

  add(subject: Subject, write: Write): void {
    if (this.isTaken(write.revision)) throw new Error(`Two writes have the revision ${write.revision}.`);
    this.#revisions.add(write.revision);
    this.of(subject).add(write);
  }

  isTaken(revision: number): boolean {
    return this.#revisions.has(revision);
  }

  /** The highest revision of a write. */
  get revision(): number {
    return Math.max(this.#origin, ...this.#histories.values().map((history) => history.floor()));
  }
}
