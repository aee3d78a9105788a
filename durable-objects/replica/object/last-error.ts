import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { CORRUPT, storageErrorCode } from '../../../src/protocol/storage/storage-error.ts';
import { elapsedSince } from '../../../src/util/elapsed.ts';

const KEY = 'corrupt';
const SHOWN_MS = 60_000;

/** A replica's last storage error, as a code of `storage-error.ts`. A corrupt page counts until the replica is replaced. */
export class LastError {
  readonly #kv: Pick<SyncKvStorage, 'get' | 'put'>;
  #last = { code: 0, at: 0 };
  #isCorrupt: boolean | undefined;

  constructor(kv: Pick<SyncKvStorage, 'get' | 'put'>) {
    this.#kv = kv;
  }

  note(error: unknown): void {
    this.#last = { code: storageErrorCode(error), at: Date.now() };
    if (this.#last.code !== CORRUPT || this.#isCorrupt) return;
    this.#isCorrupt = true;
    try {
      this.#kv.put(KEY, true);
    } catch (failure) {
      logPlatformError('recording a corrupt page', failure);
    }
  }

  /** Reads nothing. */
  get recent(): number {
    return elapsedSince(this.#last.at) < SHOWN_MS ? this.#last.code : 0;
  }

  get lasting(): number {
    this.#isCorrupt ??= this.#kv.get(KEY) === true;
    return this.#isCorrupt ? CORRUPT : this.recent;
  }
}
