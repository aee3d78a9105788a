import type { ShardMemory } from '../routing/route.ts';
import { AdmissionInputs } from './admission-inputs.ts';
import { Feeds } from './feeds.ts';
import type { WriteQueues } from './key-locking.ts';
import { RecentRecords } from './recent-records.ts';
import { ListMemory } from './shared-lists.ts';
import { type Floor, unknownFloor } from './side-shard.ts';

/** The state that the layers share between all requests of an isolate to one shard. */
export interface ShardCaches {
  readonly queues: WriteQueues;
  readonly lists: ListMemory;
  readonly recent: RecentRecords;
  readonly inputs: AdmissionInputs;
  readonly feeds: Feeds;
  /** Unused in `main`. */
  readonly floor: Floor;
}

const caches = new WeakMap<ShardMemory, ShardCaches>();

/** The caches live exactly as long as the routing state, whose revisions tell how fresh they are. */
export function cachesOf(memory: ShardMemory): ShardCaches {
  const own = caches.get(memory) ?? {
    queues: new Map(),
    lists: new ListMemory(),
    recent: new RecentRecords(),
    inputs: new AdmissionInputs(),
    feeds: new Feeds(),
    floor: unknownFloor(),
  };
  caches.set(memory, own);
  return own;
}
