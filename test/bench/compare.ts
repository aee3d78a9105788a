// Runs the load generator side by side against this project and against kube-apiserver over three etcd members.
// usage: compare.ts [--seconds N] [--rounds N] [--processes N] [--only WORKLOAD,…] [--json FILE]
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { startLocalCluster } from '../support/local-cluster.ts';
import { loadGenerator, type Reference, startReference } from './reference.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '5' },
    rounds: { type: 'string', default: '1' },
    processes: { type: 'string' },
    only: { type: 'string' },
    json: { type: 'string' },
  },
});
if (!existsSync(loadGenerator)) {
  console.error(`bench: no load generator in ${loadGenerator}; see docs/contributing.md`);
  process.exit(1);
}
const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
execFileSync('go', ['build', '-o', join(folder, 'apibench'), '.'], { cwd: loadGenerator, stdio: 'inherit' });
const cluster = await startLocalCluster(values.processes ? ['--processes', values.processes] : []);
let reference: Reference | undefined;
let status: number | null = 1;
try {
  reference = await startReference(join(folder, 'reference'));
  status = spawnSync(join(folder, 'apibench'), benchArguments(reference), { stdio: 'inherit' }).status;
} finally {
  await reference?.stop();
  await cluster.stop();
  cluster.remove();
}
rmSync(folder, { recursive: true, force: true });
process.exit(status === 0 ? 0 : 1);

function benchArguments({ kubeconfig, pids }: Reference): string[] {
  return [
    ...['-a', cluster.run().kubeconfig, '-a-pids', String(cluster.child.pid)],
    ...['-b', kubeconfig, '-b-pids', pids],
    ...['-d', `${values.seconds}s`, '-rounds', values.rounds],
    ...(values.only ? ['-only', values.only] : []),
    ...(values.json ? ['-json', values.json] : []),
  ];
}
