import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { materialPath } from '../runner/requirements.ts';

/** The folder of the load generator, which has the script that starts kube-apiserver. */
export const loadGenerator = materialPath('bench');
const script = join(loadGenerator, 'reference.sh');
const PORT = 26443;

/** A running kube-apiserver over three etcd members. */
export interface Reference {
  kubeconfig: string;
  /** Process ids, separated by commas. */
  pids: string;
  stop(): Promise<void>;
}

/** Starts kube-apiserver with its data in `folder`. Throws where it does not get ready. */
export async function startReference(folder: string): Promise<Reference> {
  const pids = () => (existsSync(join(folder, 'pids')) ? readFileSync(join(folder, 'pids'), 'utf8').trim() : '');
  const started = spawnSync('bash', [script, 'up', folder, String(PORT), '3'], { stdio: 'inherit' });
  const reference = { kubeconfig: join(folder, 'admin.kubeconfig'), pids: pids(), stop: () => end(folder, pids()) };
  if (started.status === 0) return reference;
  await reference.stop();
  throw new Error('kube-apiserver did not start');
}

/** kube-apiserver waits long on SIGTERM when its etcd is gone first: what is left after two seconds is killed. */
async function end(folder: string, pids: string): Promise<void> {
  spawnSync('bash', [script, 'down', folder], { stdio: 'inherit' });
  await sleep(2000);
  for (const pid of pids.split(',').filter(Boolean).map(Number)) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has ended by itself.
    }
  }
}
