import { describeStorageError, storageErrorCode } from '../../protocol/storage/storage-error.ts';

const REPEAT_MS = 60_000;

/** Names the storage errors in a process's output. Its log may be on the disk that has failed. */
export function storageWarning(say: (line: string) => void): (lines: string) => void {
  const saidAt = new Map<string, number>();
  return (lines) => {
    const cause = describeStorageError(storageErrorCode(lines));
    if (cause === undefined || performance.now() < (saidAt.get(cause) ?? -Infinity) + REPEAT_MS) return;
    saidAt.set(cause, performance.now());
    say(`A replica cannot serve, because ${cause}. "gunwale doctor" shows which one.`);
  };
}
