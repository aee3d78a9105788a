import type { Consistency, PolicyChanges, Revision } from '../protocol/keyspace.ts';
import { decodePolicyAnswer } from '../protocol/messages.ts';
import { nearbyFollower, readNearby } from './nearby.ts';
import type { Route } from './route.ts';

const MAX_TURNS = 256;

type Encode = (consistency: Consistency) => Uint8Array;
/** The payload of the follower's response. Undefined, at once or later, if the read goes the usual way. */
type Served = Promise<Uint8Array | undefined> | undefined;

/** Decides which of a client's reads a nearby follower may serve. */
export class NearbyReader {
  readonly #route: Route;
  readonly #now: () => number;
  readonly #passive: boolean;
  /** Keys whose turn this isolate holds. A confirmed read gives it back, so that has to reach the leader. */
  readonly #turns = new Set<string>();

  constructor(route: Route, now: () => number, passive: boolean) {
    this.#route = route;
    this.#now = now;
    this.#passive = passive;
  }

  get(keys: readonly string[], encode: Encode, consistency: Consistency): Served {
    if (consistency.type === 'linearizable' && this.endTurns(keys)) return undefined;
    if (this.#passive && 'nearby' in consistency) return this.#ask('peekget', () => encode(consistency));
    return this.#read('nearget', encode, consistency);
  }

  list(encode: Encode, consistency: Consistency): Served {
    if (this.#passive && consistency.type === 'exact') return this.#ask('peeklist', () => encode(consistency));
    return this.#read('nearlist', encode, consistency);
  }

  /** A passive read wants either the policy that a response has named, or the leader's. */
  async policyChanges(after: Revision, body: Uint8Array): Promise<PolicyChanges | undefined> {
    const { policySeen } = this.#route.memory;
    if (this.#passive && after >= policySeen) return undefined;
    const payload = await this.#ask(this.#passive ? 'peekpolicy' : 'nearpolicy', () => body);
    const changes = payload && decodePolicyAnswer(payload);
    return changes && (!this.#passive || changes.revision >= policySeen) ? changes : undefined;
  }

  /** The leader is asked for a turn. */
  noteTurn(key: string): void {
    if (this.#turns.size >= MAX_TURNS) this.#turns.clear();
    if (this.#route.multiRegion) this.#turns.add(key);
  }

  /** Returns whether this isolate held a turn on one of the keys. */
  endTurns(keys: readonly string[]): boolean {
    return this.#turns.size > 0 && keys.filter((key) => this.#turns.delete(key)).length > 0;
  }

  #read(operation: string, encode: Encode, consistency: Consistency): Served {
    if (this.#passive) return undefined;
    if (consistency.type === 'linearizable' || (consistency.type === 'notOlderThan' && consistency.nearby))
      return this.#ask(operation, () => encode(consistency));
    if (consistency.type !== 'leader' && consistency.type !== 'turn') return undefined;
    if (!consistency.nearby && !consistency.remembered) return undefined;
    return this.#ask(operation, () => encode({ type: 'notOlderThan', revision: this.#route.memory.seen }));
  }

  #ask(operation: string, encode: () => Uint8Array): Served {
    const follower = nearbyFollower(this.#route, this.#now());
    if (follower === undefined) return undefined;
    return readNearby(this.#route, follower, { operation, body: encode() }, this.#now);
  }
}
