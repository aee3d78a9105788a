// The parts of a replica that the simulation looks into, in the place of the real ones (see hooks.ts).
import { StateMachine as RealStateMachine } from '../../../durable-objects/keyspace/state.ts';
import { Hub as RealHub } from '../../../durable-objects/keyspace/watch.ts';
import { Driver as RealDriver } from '../../../durable-objects/replica/driver/driver.ts';
import type { Host } from '../../../durable-objects/replica/driver/host.ts';
import { RaftLog as RealRaftLog } from '../../../durable-objects/replica/sql/raft-log.ts';

export * from '../../../durable-objects/keyspace/state.ts';
export * from '../../../durable-objects/keyspace/watch.ts';
export * from '../../../durable-objects/replica/driver/driver.ts';
export * from '../../../durable-objects/replica/sql/raft-log.ts';

/** Who is told what a replica does. All is told right after it was done. */
export interface Witness {
  /** What is special about the replica's surroundings. */
  special(): Partial<Host>;
  created(driver: RealDriver): void;
  opened(log: RealRaftLog): void;
  stepped(messages: Parameters<RealDriver['step']>[0]): void;
  /** A linearizable read has arrived. The result is called with the applied index at which it is served. */
  reading(): (applied: number) => void;
  appended(entries: Parameters<RealRaftLog['append']>[0]): void;
  entered(membership: Parameters<RealRaftLog['setMembership']>[0]): void;
  installed(head: Parameters<RealRaftLog['install']>[0]): void;
  /** `first`: the first revision that the entry may have made. */
  applied(state: RealStateMachine, index: number, data: Uint8Array, first: number): void;
  published(changes: Parameters<RealHub['publish']>[0]): void;
}

/** Finds the witness of the replica whose code runs. */
export const watching: { witness: () => Witness } = {
  witness: () => {
    throw new Error('nobody watches');
  },
};

export class Driver extends RealDriver {
  readonly #witness: Witness;

  constructor(...[host, ...others]: ConstructorParameters<typeof RealDriver>) {
    const witness = watching.witness();
    super({ ...host, ...witness.special() }, ...others);
    this.#witness = witness;
    witness.created(this);
    const confirm = this.readBarrier.linearizable.bind(this.readBarrier);
    this.readBarrier.linearizable = async () => {
      const served = witness.reading();
      await confirm();
      served(this.state.scalars.applied);
    };
  }

  override step(messages: Parameters<RealDriver['step']>[0]): Promise<void> {
    this.#witness.stepped(messages);
    return super.step(messages);
  }
}

export class RaftLog extends RealRaftLog {
  readonly #witness = watching.witness();

  constructor(...[sql, voters, limits]: ConstructorParameters<typeof RealRaftLog>) {
    super(sql, voters, limits, watching.witness().special().memory);
    this.#witness.opened(this);
  }

  override append(...[entries, mark]: Parameters<RealRaftLog['append']>): void {
    super.append(entries, mark);
    this.#witness.appended(entries);
  }

  override setMembership(membership: Parameters<RealRaftLog['setMembership']>[0]): void {
    super.setMembership(membership);
    this.#witness.entered(membership);
  }

  override install(...all: Parameters<RealRaftLog['install']>): void {
    super.install(...all);
    this.#witness.installed(all[0]);
  }
}

export class StateMachine extends RealStateMachine {
  readonly #witness = watching.witness();

  override apply(index: number, data: Uint8Array): ReturnType<RealStateMachine['apply']> {
    const first = this.scalars.revision + 1;
    const outcome = super.apply(index, data);
    this.#witness.applied(this, index, data, first);
    return outcome;
  }
}

export class Hub extends RealHub {
  readonly #witness = watching.witness();

  override publish(changes: Parameters<RealHub['publish']>[0]): void {
    this.#witness.published(changes);
    super.publish(changes);
  }
}
