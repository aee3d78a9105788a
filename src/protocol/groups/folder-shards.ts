/**
 * The shards of `default` that a local data folder names. The stored settings override them, but not for 0.2.0, which
 * does not start if one of them has been purged.
 */
import type { Bindings } from '../bindings.ts';
import { within } from '../within.ts';

export const FOLDER_SHARDS_PATH = '/v1/shards';
const TIMEOUT_MS = 4_000;

export interface FolderShardsRequest {
  /** The shards that the cluster has. The folder forgets its others. */
  current?: readonly string[] | undefined;
}

/** Returns what the folder names afterwards. Undefined if the deployment has no folder. */
export async function folderShards(
  { CREATIONS: launcher }: Bindings,
  request: FolderShardsRequest = {},
): Promise<{ name: string }[] | undefined> {
  if (launcher === undefined) return undefined;
  const init = { method: 'POST', body: JSON.stringify(request) };
  const response = await within(TIMEOUT_MS, launcher.fetch(`http://record${FOLDER_SHARDS_PATH}`, init));
  if (!response.ok) throw new Error(`the data folder's cluster.json is unavailable: ${await response.text()}`);
  return response.json() as Promise<{ name: string }[]>;
}
