/** The chart of `helm create` on simulated nodes. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { kubectl } from '../../e2e/kubectl.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { findHelm } from './helm.ts';

const NAMESPACE = '--namespace=rollout';
const WAIT = { timeout: 120_000, interval: 250 };
const POD = `{.spec.containers[0].image} {.status.conditions[?(@.type=="Ready")].status}`;

const helm = (...args: string[]): string =>
  execFileSync(findHelm() ?? 'helm', [...args, NAMESPACE], { encoding: 'utf8', stdio: 'pipe' });
const pods = (): string => kubectl(['get', 'pods', NAMESPACE, `-o=jsonpath={range .items[*]}${POD};{end}`]);

test('helm installs, upgrades, rolls back and uninstalls with --wait', async () => {
  const chart = join(temporaryFolder(), 'web');
  helm('create', chart);
  helm('install', 'web', chart, '--create-namespace', '--set=image.tag=v1', '--wait');
  expect(pods()).toBe('nginx:v1 True;');
  // Helm does not wait for old pods to terminate.
  helm('upgrade', 'web', chart, '--set=image.tag=v2,replicaCount=2', '--wait');
  await expect.poll(pods, WAIT).toBe('nginx:v2 True;'.repeat(2));
  helm('rollback', 'web', '1', '--wait');
  await expect.poll(pods, WAIT).toBe('nginx:v1 True;');
  helm('uninstall', 'web', '--wait');
  await expect.poll(() => kubectl(['get', 'all,endpoints,endpointslices', NAMESPACE, '-o=name']), WAIT).toBe('');
});
