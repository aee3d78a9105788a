import { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import { type Cursor, Hub, type HubSink } from '../../../../durable-objects/keyspace/watch.ts';
import {
  encodeCompact,
  encodeEntry,
  encodeProposal,
  KIND,
  proposalId,
} from '../../../../src/protocol/storage/commands.ts';
import {
  type Operation,
  PLAIN_META,
  type RecordMeta,
  type WatchEvent,
} from '../../../../src/protocol/storage/keyspace.ts';
import { MapStorage } from '../../../support/map-storage.ts';

export const PODS = '/registry/pods/';

export const describeEvents = (events: readonly WatchEvent[]): string[] =>
  events.flatMap((event) => ('record' in event ? `${event.type} ${event.record.key.slice(PODS.length)}` : []));

/** A state machine and its hub, pumped by the test. */
export class WatchedShard implements HubSink {
  readonly state: StateMachine = new StateMachine(new MapStorage());
  hub: Hub = new Hub(this.state, this);
  sent: { id: string; frame: Uint8Array }[] = [];
  isFull = false;
  time = 1;
  #woken = false;

  get present(): Cursor {
    return { phase: 'events', revision: this.state.scalars.revision };
  }

  send(id: string, frame: Uint8Array): void {
    this.sent.push({ id, frame });
  }

  end(): void {}

  wake(): void {
    this.#woken = true;
  }

  /** Pumps until the hub has nothing more to do. Returns the number of pumps. */
  drain(): number {
    let pumps = 0;
    for (; this.#woken; pumps++) {
      this.#woken = false;
      this.hub.pump();
    }
    return pumps;
  }

  put(name: string, meta: Partial<RecordMeta> = {}, bytes = 10): void {
    this.#apply({ type: 'put', key: PODS + name, value: new Uint8Array(bytes), meta: { ...PLAIN_META, ...meta } });
  }

  delete(name: string): void {
    this.#apply({ type: 'delete', key: PODS + name });
  }

  /** Drops all history. */
  compact(): void {
    const { applied, revision } = this.state.scalars;
    this.state.apply(applied + 1, encodeEntry(KIND.compact, this.time, encodeCompact(revision, 0)));
  }

  #apply(operation: Operation): void {
    const id = proposalId(this.time, crypto.getRandomValues(new Uint8Array(8)));
    const payload = encodeProposal(id, { conditions: [], operations: [operation] }, undefined);
    this.state.apply(this.state.scalars.applied + 1, encodeEntry(KIND.batch, this.time, payload));
    this.hub.publish(this.state.takeFresh());
  }
}
