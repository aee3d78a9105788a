import { MIN_QUOTA_BYTES } from '../../../../src/protocol/groups/replica-settings.ts';
import { NoSpaceError } from '../../../../src/protocol/storage/keyspace.ts';
import { Violation } from '../world.ts';
import type { Ledger } from './ledger.ts';
import { keyFor } from './objects.ts';
import { sleep } from './process.ts';
import type { Operation } from './stage.ts';
import { Writer } from './writer.ts';

const BALLAST_BYTES = 256 << 10;
const RETRY_MS = 500;
const BALLAST = keyFor('configmaps', 'default', 'ballast-');

const ballastOf = (ledger: Ledger): string[] => [...ledger.historyOf(BALLAST).current.objects(BALLAST).keys()];

/** A restore may bring it back. */
export async function deleteBallast(ledger: Ledger, writer: Writer): Promise<void> {
  for (const key of ballastOf(ledger)) while (!(await writer.delete(key))) await sleep(RETRY_MS);
}

/** Fills the database, leaves it full for a while, and gets out as a user would: by deleting objects. */
export const fill: Operation = (stage) => {
  const { site, ledger } = stage;
  if (stage.filling || ledger.cluster.config.storageQuotaBytes > MIN_QUOTA_BYTES) return undefined;
  stage.filling = true;
  let full = false;
  return async (worker) => {
    const writer = new Writer(site, ledger, worker);
    const create = async (prefix: string, bytes: number): Promise<void> => {
      while (!(await writer.put('configmaps', 'default', `${prefix}-${ledger.writes}`, bytes))) await sleep(RETRY_MS);
    };
    try {
      while (!full) {
        if (ballastOf(ledger).length * BALLAST_BYTES > 2 * MIN_QUOTA_BYTES)
          throw new Violation('quota: the cluster holds twice its quota');
        await create('ballast', BALLAST_BYTES);
      }
    } catch (error) {
      if (!(error instanceof NoSpaceError)) throw error;
      full = true;
      site.count('quota reached');
      await sleep(site.world.between(0, 15_000));
    }
    await deleteBallast(ledger, writer);
    await create('after', 20);
    site.count('quota left by deleting');
    stage.filling = false;
  };
};
