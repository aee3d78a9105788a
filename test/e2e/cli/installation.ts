import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { kubectlIn, PATH } from './checkout.ts';
import { launch, outputOf, type Running } from './run.ts';

export function npm(cwd: string, ...args: string[]): Promise<string> {
  return outputOf(
    launch(['npm', ...args, '--prefer-offline', '--no-audit', '--no-fund'], cwd, { ...process.env, PATH }),
  );
}

/** Permissions do not stop root, so "works read-only" is shown by nothing having been written. */
function lastChange(root: string): number {
  const paths = ['.', ...readdirSync(root, { recursive: true, encoding: 'utf8' })];
  return paths.reduce((latest, path) => Math.max(latest, lstatSync(join(root, path)).ctimeMs), 0);
}

export async function exercise(installation: string, bin: string): Promise<void> {
  const installedAt = lastChange(installation);
  const work = temporaryFolder();
  const gunwale = (...args: string[]): Running => launch([join(installation, bin), ...args], work, { PATH });
  expect(await outputOf(gunwale('deploy', '--dry-run'))).toContain('nothing was uploaded');
  expect(existsSync(join(work, '.gunwale'))).toBe(false);

  const cluster = gunwale('start', '--port=0');
  onTestFinished(async () => void (await cluster.stop()));
  expect(await cluster.printed('Ready')).not.toMatch(/Installing|Building/);
  expect(await kubectlIn(work, '.gunwale/kubeconfig', 'explain', 'configmap')).toContain('configuration data');
  expect(await outputOf(gunwale('doctor', '--timeout=1m'))).toMatch(/^ok +client certificates.*\nok +console/m);
  expect((await cluster.stop()).code).toBe(0);

  await outputOf(gunwale('envtest', 'assets'));
  expect(await outputOf(gunwale('run', '--', 'assets/kube-apiserver', '--version'))).toContain('Kubernetes v1.36');
  expect(lastChange(installation)).toBe(installedAt);
}
