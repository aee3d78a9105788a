/**
 * Lets the requests that miss a cache wait for one load. If that is slow or fails, one of them loads next and the others go
 * on waiting. Were all to load, hundreds of requests in a new isolate would exhaust its memory while the replicas restart.
 */
import { OverloadedError, ShardAbsentError, UnavailableError } from '../../protocol/storage/keyspace.ts';
import { within } from '../../protocol/within.ts';
import { Settlement } from '../../util/settled-elsewhere.ts';

/** The runtime may have cancelled a request whose load takes longer. */
const TAKEOVER_MS = 3_000;

interface Outcome {
  load: number;
  /** Set if the storage could not be reached or is overloaded. Other errors can depend on who asks. */
  outage?: UnavailableError | OverloadedError;
}

export class SharedLoads<Key> {
  readonly #running = new Map<Key, { newest: number; done: Settlement<Outcome> }>();
  #loads = 0;

  async get<T>(key: Key, cached: () => T | undefined, load: () => Promise<T>): Promise<T> {
    const lastBeforeArrival = this.#loads;
    for (let running = this.#running.get(key); running && cached() === undefined; running = this.#running.get(key)) {
      const { newest } = running;
      const outcome = await within(TAKEOVER_MS, running.done.wait()).catch(() => undefined);
      if (outcome === undefined ? running.newest === newest : outcome.outage === undefined) break;
      // An earlier load may have failed for an outage that is over.
      if (outcome !== undefined && outcome.load > lastBeforeArrival) throw outcome.outage;
    }
    return cached() ?? this.#load(key, load);
  }

  async #load<T>(key: Key, load: () => Promise<T>): Promise<T> {
    const outcome: Outcome = { load: ++this.#loads };
    const running = this.#running.get(key) ?? { newest: 0, done: new Settlement<Outcome>() };
    running.newest = outcome.load;
    this.#running.set(key, running);
    try {
      return await load();
    } catch (error) {
      if (error instanceof UnavailableError && !(error instanceof ShardAbsentError)) outcome.outage = error;
      if (error instanceof OverloadedError) outcome.outage = error;
      throw error;
    } finally {
      if (this.#running.get(key) === running) this.#running.delete(key);
      running.done.resolve(outcome);
    }
  }
}
