/** A cluster other than `default` for test nodes to join. */
import { join } from 'node:path';
import { writePrivately } from '../../src/local/files/files.ts';
import { GUNWALE } from './join.ts';
import { run } from './run.ts';
import type { ControlPlane } from './servers.ts';

export interface ClusterOptions {
  name: string;
  /** More flags for `gunwale cluster create NAME --workload-controllers`. */
  flags?: readonly string[];
}

/** Returns the path of an administrator's kubeconfig. */
export async function createCluster({ data }: ControlPlane, { name, flags = [] }: ClusterOptions): Promise<string> {
  const operator = `--kubeconfig=${data}/operator.kubeconfig`;
  await run([...GUNWALE, 'cluster', 'create', name, '--workload-controllers', ...flags, operator]);
  const path = join(data, `cluster-${name}.kubeconfig`);
  writePrivately(path, await run([...GUNWALE, 'cluster', 'kubeconfig', name, operator]));
  return path;
}
