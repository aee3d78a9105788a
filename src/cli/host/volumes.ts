/** The engine's volumes of one host. Each holds all that one node keeps. */
import { UsageError } from '../../local/usage.ts';
import type { Engine } from './engine.ts';

/** Where a host notes the volumes that its nodes have used, so that it notices the loss of one. */
export interface VolumeRecord {
  /** Of the host. */
  readonly id: string;
  readonly volumes: readonly string[];
  setVolumes(names: readonly string[]): void;
  /** Is given the uids of the host's clusters, once the engine is known. */
  checkClusters?(uids: ReadonlySet<string>): void;
}

const prefixOf = (id: string): string => `gunwale-${id}-`;

export const volumeName = (id: string, clusterUid: string, number: number): string =>
  `${prefixOf(id)}${clusterUid}-${number}`;

export async function listVolumes(engine: Engine, id: string): Promise<string[]> {
  return (await engine.run(['volume', 'ls', '--quiet'])).filter((name) => name.startsWith(prefixOf(id)));
}

export const clusterOf = (id: string, volume: string): string =>
  volume.slice(prefixOf(id).length, volume.lastIndexOf('-'));

/** An engine would create a missing volume without a word. Throws UsageError. */
export async function requireVolume(engine: Engine, record: VolumeRecord, name: string): Promise<void> {
  if (!record.volumes.includes(name)) return;
  const present = await listVolumes(engine, record.id);
  if (present.includes(name)) return;
  const missing = record.volumes.filter((one) => !present.includes(one));
  throw new UsageError(
    `its data is missing: ${engine.name} does not have the ${missing.length > 1 ? 'volumes' : 'volume'} ${missing.join(', ')}. If another engine, context or user has the data, start with that one. To go on without it, repeat the command that starts this host with --node-volumes=empty.`,
  );
}

/** Removes the volumes of all clusters but these, which are given by uid. */
export async function removeVolumes(engine: Engine, record: VolumeRecord, kept: ReadonlySet<string>): Promise<void> {
  const isKept = (name: string): boolean => kept.has(clusterOf(record.id, name));
  record.checkClusters?.(kept);
  // First, so that an interruption leaves no record of a volume that is gone.
  record.setVolumes(record.volumes.filter(isKept));
  const stale = (await listVolumes(engine, record.id)).filter((name) => !isKept(name));
  if (stale.length > 0) await engine.run(['volume', 'rm', ...stale]);
}
