import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { findKubectl } from '../runner/kubectl.ts';

const MAIN = join(import.meta.dirname, 'main.ts');
const folder = mkdtempSync(join(tmpdir(), 'gunwale-edge-command-'));
const data = join(folder, 'my data');

afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (...flags: string[]) =>
  spawnSync(process.execPath, [MAIN, '--port', '0', '--data', data, ...flags], { encoding: 'utf8', timeout: 120_000 });

function kubectl(file: string, ...args: string[]): string {
  const flags = ['--kubeconfig', join(data, file), '--cache-dir', join(folder, 'cache')];
  const { stdout, stderr } = spawnSync(findKubectl(), [...flags, ...args]);
  return `${stdout}${stderr}`;
}

/** Starts the rig in a process group of its own. */
async function start(...flags: string[]) {
  const args = [MAIN, '--port', '0', '--data', data, ...flags];
  const child = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill());
  expect(String(await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]))).toContain('Ready');
  return child;
}

function liveProcesses(group: number): string[] {
  const table = spawnSync('ps', ['-A', '-o', 'pgid=,stat=,comm='], { encoding: 'utf8' }).stdout;
  return table.split('\n').filter((line) => Number.parseInt(line, 10) === group && !/^\s*\d+\s+Z/.test(line));
}

test('serves both kubeconfigs, ends on Ctrl-C, and keeps its data', async () => {
  const first = await start('--rtt', '10', '--control-loops', 'none');
  expect(kubectl('kubeconfig', 'create', 'configmap', 'kept')).toContain('configmap/kept created');
  expect(kubectl('operator.kubeconfig', 'get', 'clusters', '-o', 'name')).toContain('/default\n');
  expect(run().stderr).toContain('is in use');
  await expect.poll(() => JSON.parse(readFileSync(join(data, 'usage.json'), 'utf8')).rowsWritten).toBeGreaterThan(0);
  expect(liveProcesses(first.pid!).join()).toContain('workerd');
  first.kill('SIGINT');
  expect(await once(first, 'exit')).toEqual([0, null]);
  await expect.poll(() => liveProcesses(first.pid!)).toEqual([]);

  const tokens = join(folder, 'tokens.csv');
  writeFileSync(tokens, 'test-token,alice,1,system:masters\n');
  const second = await start('--token-auth-file', tokens);
  expect(kubectl('kubeconfig', '--token=test-token', 'get', 'configmap/kept', '-o', 'name')).toBe('configmap/kept\n');
  second.kill();
  await once(second, 'exit');
});

test('--help lists the flags', () => {
  expect(run('--help')).toMatchObject({ status: 0, stdout: expect.stringMatching(/--rtt.*--control-loops/s) });
});

test.each([
  ['--rtt=-1', 'whole number'],
  ['--regions=moon', 'Choose from wnam'],
  ['--processes=2', 'only to gunwale start'],
])('rejects %s', (flag, message) => {
  expect(run(flag)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
});

test('does not write into a folder that holds other files', () => {
  const other = join(folder, 'other');
  mkdirSync(join(other, 'notes'), { recursive: true });
  expect(run('--data', other)).toMatchObject({ status: 1, stderr: expect.stringContaining('not empty') });
  expect(readdirSync(other)).toEqual(['notes']);
});
