import { ConnectionQueue } from '../../src/apiserver/outbound/connection-queue.ts';
import { AdvisoryLocks } from '../../src/controllers/runtime/advisory-locks.ts';
import { ControllerClient } from '../../src/controllers/runtime/client.ts';
import type { Congestion } from '../../src/controllers/runtime/congestion.ts';
import type { LoopConnection } from '../../src/controllers/runtime/connection.ts';
import { EventFilter } from '../../src/controllers/runtime/event-filter.ts';
import { Notes } from '../../src/controllers/runtime/notes.ts';
import { Slice } from '../../src/controllers/runtime/step-meter.ts';
import { Store } from '../../src/controllers/runtime/store.ts';
import { ViewCache } from '../../src/controllers/runtime/view-cache.ts';
import { ViewStore } from '../../src/controllers/runtime/view-store.ts';
import { FIRST_EPOCH } from '../../src/protocol/storage/epoch.ts';
import type { Revision } from '../../src/protocol/storage/keyspace.ts';
import { placementOf } from './budget/consumers.ts';
import type { EventSink } from './event-sink.ts';
import { MeteredConnection, type RunOptions } from './run-connection.ts';
import type { Supervisor } from './supervisor.ts';

/** So that the items that wait for one hanging webhook leave connections for other peers, and for the replicas. */
const RESERVED_CONNECTIONS = 2;

let isolateId: string | undefined;

/** Holds what the runs of one ControlLoops object share, and connects each of them. */
export class RunFactory {
  readonly #connection: LoopConnection;
  readonly #storage: DurableObjectStorage;
  readonly #events: EventSink;
  readonly #congestion: Congestion;
  readonly #mayStore: () => boolean;
  readonly #peers = new ConnectionQueue(RESERVED_CONNECTIONS);
  readonly #slice = new Slice();
  readonly #eventFilter = new EventFilter();
  readonly #locks = new AdvisoryLocks();
  readonly #viewStore: ViewStore;
  #store!: Store;
  #views!: ViewCache;
  #epoch = FIRST_EPOCH.revision;

  constructor(
    connection: LoopConnection,
    storage: DurableObjectStorage,
    events: EventSink,
    congestion: Congestion,
    mayStore: () => boolean,
  ) {
    [this.#connection, this.#storage, this.#events, this.#mayStore] = [connection, storage, events, mayStore];
    this.#congestion = congestion;
    this.#viewStore = new ViewStore(storage, mayStore);
    this.enter(this.#epoch);
  }

  /** In which the queue's rows were read. */
  get epoch(): Revision {
    return this.#epoch;
  }

  enter(epoch: Revision): void {
    isolateId ??= crypto.randomUUID();
    // Other code may summarize differently.
    const scope = `${this.#connection.codeVersion ?? isolateId} ${epoch} `;
    [this.#epoch, this.#views] = [epoch, new ViewCache(undefined, this.#viewStore, scope)];
    this.#store = new Store(() => this.#connection.keyspace);
  }

  /** For the runtime's own reads and writes. */
  client(supervisor: Supervisor, options: Partial<RunOptions>): ControllerClient {
    return new ControllerClient(this.connect(supervisor, options), async () => undefined);
  }

  connect({ budget, overhead }: Supervisor, options: Partial<RunOptions>, awaitsEvents = false): MeteredConnection {
    const shared: RunOptions['shared'] = {
      store: this.#store,
      views: this.#views,
      placementHeldUntil: (payer) => (budget.limit === Infinity ? 0 : budget.hold(placementOf(payer))),
      eventFilter: this.#eventFilter,
      locks: this.#locks,
      congestion: this.#congestion,
      record: async (name, write) => (awaitsEvents ? write() : this.#events.add(name, write)),
    };
    const notes: RunOptions['notes'] = (onRead) =>
      new Notes(this.#storage, options.epoch ?? this.#epoch, this.#mayStore, onRead, () =>
        this.#connection.now().getTime(),
      );
    const defaults: RunOptions = {
      account: overhead,
      placement: (payer) => budget.account(placementOf(payer)),
      notes,
      epoch: this.#epoch,
      peers: this.#peers,
      slice: this.#slice,
      shared,
    };
    return new MeteredConnection(this.#connection, { ...defaults, ...options });
  }
}
