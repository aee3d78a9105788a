/** The command of `gunwale run`: describes the cluster in the given file, and keeps it running while that exists. */
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from './command.ts';

const file = process.argv[2]!;
const { KUBECONFIG, GUNWALE_KUBECONFIG } = process.env;
const cluster: Cluster = { name: 'default', kubeconfig: KUBECONFIG!, systemKubeconfig: GUNWALE_KUBECONFIG! };
writeFileSync(`${file}.new`, JSON.stringify(cluster));
renameSync(`${file}.new`, file);
while (existsSync(file)) await sleep(1000);
