import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import type { ResumePoint } from '../../raft/types.ts';

const KEY = 'resume';

export interface SavedPoint extends ResumePoint {
  /** On a follower: whether its leader applied the pair rules. */
  pairs: boolean;
}

/** Keeps a replica's resume point. It costs a leader one row after a write of anything but leases and events, and a follower one per term. */
export class ResumeStore {
  readonly #kv: Pick<SyncKvStorage, 'get' | 'put'>;
  #saved: string | undefined;
  #isTaken = false;

  constructor(kv: Pick<SyncKvStorage, 'get' | 'put'>) {
    this.#kv = kv;
  }

  /** False from the second time on, because a driver that has failed must not come back as the leader. */
  take(): SavedPoint | undefined | false {
    if (this.#isTaken) return false;
    this.#isTaken = true;
    this.#saved = this.#kv.get<string>(KEY);
    return this.#saved === undefined ? undefined : (JSON.parse(this.#saved) as SavedPoint);
  }

  /** A failure only costs an election. */
  save(point: SavedPoint): void {
    const text = JSON.stringify(point);
    try {
      if (text !== this.#saved) this.#kv.put(KEY, text);
      this.#saved = text;
    } catch (error) {
      logPlatformError('storing the resume point', error);
    }
  }
}
