/** Makes each mistake of docs/operations.md#undo-a-mistake on a local server, and runs the commands of its runbook. */
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Client } from '../../../src/cli/shared/client.ts';
import { clusterPath } from '../../../src/cli/shared/management.ts';
import { projectFile } from '../../../src/local/project.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { RELEASE_0_3_0, releaseFolder } from '../../support/release.ts';
import {
  clientOf,
  clusterNamed,
  copy,
  failure,
  folder,
  namesAt,
  POLL,
  run,
  succeeded,
  system,
  useServer,
} from './import-server.ts';
import { configMaps, startSource } from './import-source.ts';
import { inTerminal, type Outcome } from './run.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const QUESTION = 'Continue? [y/N]';

/** The command lines of each runbook, by heading. */
const runbooks = new Map(
  readFileSync(projectFile('docs/operations.md'), 'utf8')
    .split(/^## /m)
    .find((section) => section.startsWith('Undo a mistake\n'))!
    .split(/^### /m)
    .slice(1)
    .map((section) => [section.split('\n')[0]!, section.match(/(?<=^gunwale ).*/gm)!]),
);
const unused = new Set(runbooks.keys());
let dev: Client;

const ok = (line: string): Promise<Outcome> => succeeded(run(line));
const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
const typing = (keys: string, line: string, env?: NodeJS.ProcessEnv): Promise<Outcome> =>
  inTerminal(line.split(' '), keys, folder, env);
const isOwn = async (): Promise<boolean> => (await namesAt(dev, MAPS)).includes('own');

async function follow(heading: string, { flags = '', afterEach = async () => {} } = {}): Promise<void> {
  unused.delete(heading);
  for (const line of runbooks.get(heading)!) await ok(`${line} ${flags}`.trim()).then(afterEach);
}

/** Neither a dry run nor a "no" goes on. Returns what the dry run printed. */
async function expectWarning(line: string, warning: RegExp): Promise<string> {
  const [dry, declined] = await Promise.all([ok(`${line} --dry-run`), typing('\n', line)]);
  expect(dry.stderr).toMatch(warning);
  expect(dry.stderr.match(/Warning/g)).toHaveLength(1);
  expect(declined.stdout).toMatch(warning);
  expect(declined).toMatchObject({ code: 1, stdout: expect.stringMatching(/\[y\/N\].*Nothing was changed/s) });
  return dry.stdout;
}

useServer();

beforeAll(async () => {
  await Promise.all([ok('cluster create dev --anonymous-auth=false --event-ttl 2h'), ok('cluster create other')]);
  dev = await clientOf('dev');
  await dev.json('POST', MAPS, { metadata: { name: 'own' } });
  await Promise.all([ok('backup save gunwale.backup'), ok('snapshot save other other.snapshot')]);
});

test("another cluster's snapshot", async () => {
  const line = 'snapshot restore dev other.snapshot';
  const warning = /Warning: this replaces all objects of cluster dev with a snapshot of cluster other/;
  expect(await expectWarning(line, warning)).toMatch(/^Dry run: all objects of cluster dev would be replaced/);
  expect(await isOwn()).toBe(true);
  expect(await ok(line)).toMatchObject({ stdout: '', stderr: expect.stringMatching(warning) });
  expect(await isOwn()).toBe(false);
  await follow('The wrong snapshot was restored');
  expect(await isOwn()).toBe(true);
  const own = await typing('\n', 'snapshot restore dev dev.snapshot');
  expect(own).toMatchObject({ code: 0, stdout: expect.not.stringContaining('Warning') });
});

test('a dry run fails for what does not exist', async () => {
  const lines = ['snapshot restore none dev.snapshot', 'snapshot save none new', 'cluster delete none'];
  for (const line of lines) expect(await failure(run(`${line} --dry-run`))).toContain('404');
  expect(await failure(run('snapshot restore dev --scheduled none --dry-run'))).toContain('no scheduled snapshot');
  expect(await failure(run('replicas replace 1 --dry-run'))).toContain('only to recover');
  expect(await ok('cluster delete none --ignore-not-found')).toMatchObject({ stdout: '', stderr: '' });
});

test("a save over another cluster's snapshot", async () => {
  copyFileSync(join(folder, 'other.snapshot'), join(folder, 'file'));
  await expectWarning('snapshot save dev file', /file is a snapshot of cluster other/);
  expect(read('file')).toBe(read('other.snapshot'));
  expect((await typing('y\n', 'snapshot save dev file')).code).toBe(0);
  expect((await ok('snapshot save dev file')).stderr).not.toContain('Warning');
  expect(readdirSync(folder).filter((name) => name.startsWith('file'))).toEqual(['file', 'file.kept-1']);
  expect(read('file.kept-1')).toBe(read('other.snapshot'));
});

test('undone settings', async () => {
  const line = 'cluster update dev --reset-settings';
  const warning = /undoes stored settings of cluster dev: .*eventTTLSeconds.* --anonymous-auth=false --event-ttl=2h/;
  await expectWarning(line, warning);
  const { settings } = (await clusterNamed('dev'))!.spec;
  expect(settings).toMatchObject({ eventTTLSeconds: 7200 });
  expect(await ok(line)).toMatchObject({ stdout: 'Cluster dev is updated.\n', stderr: expect.stringMatching(warning) });
  await follow('Settings were undone');
  expect((await clusterNamed('dev'))!.spec.settings).toEqual(settings);
});

test('a TTL below the age of the cluster', async () => {
  const line = 'cluster update dev --ttl 1s';
  for (const flags of ['', ' --dry-run'])
    expect(await failure(run(line + flags))).toContain('Nothing was changed, because this deletes cluster dev at once');
  expect((await typing('\n', line)).stdout).toMatch(/deletes cluster dev at once.*\[y\/N\].*Nothing was changed/s);
  const { headers, body } = await system.transfer('PATCH', `${clusterPath('dev')}?dryRun=All`, {
    body: { spec: { ttl: '1s' } },
  });
  body.resume();
  expect(headers.warning).toContain('this deletes cluster dev at once');
  await follow('A TTL was too short');
  const { stdout, stderr } = await ok(`${line} --yes`);
  expect([stdout, stderr.match(/Warning/g)]).toEqual(['Cluster dev has expired, and is being deleted.\n', ['Warning']]);
  await expect.poll(() => clusterNamed('dev'), POLL).toBeUndefined();
  await follow('A cluster was deleted');
  expect(await isOwn()).toBe(true);
});

test('a deletion', async () => {
  expect(await expectWarning('cluster delete dev', /this deletes cluster dev/)).toContain('would be deleted');
  expect((await typing('\u0004', 'cluster delete dev')).code).toBe(1);
  expect(await isOwn()).toBe(true);
  const forced = await typing('\n', 'cluster delete dev --yes');
  expect(forced).toMatchObject({ code: 0, stdout: expect.not.stringContaining(QUESTION) });
  await follow('A cluster was deleted');
  expect(await isOwn()).toBe(true);
  for (const own of ['file', 'dev.snapshot']) {
    const { stderr } = await ok(`snapshot restore dev ${own} --dry-run`);
    // A busy machine prints progress lines.
    expect(stderr.replace(/^Verifying: .*\n/gm, '')).toBe('');
  }
  await ok('cluster create scripted');
  expect(await ok('cluster delete scripted')).toMatchObject({ stdout: 'Cluster scripted is deleted.\n', stderr: '' });
  const inCi = await typing('\n', 'cluster delete other', { CI: 'true' });
  expect(inCi).toMatchObject({ code: 0, stdout: expect.not.stringContaining(QUESTION) });
});

test('deletion protection', async () => {
  const states: unknown[] = [];
  const afterEach = async (): Promise<void> => {
    states.push((await clusterNamed('dev'))!.spec.deletionProtection ?? false);
  };
  await follow('Protect a cluster', { afterEach });
  expect(states).toEqual([true, false]);
  expect((await ok('cluster list')).stdout).not.toContain('PROTECTED');
  await Promise.all([
    ok('cluster create other --from-snapshot other.snapshot --deletion-protection'),
    succeeded(copy(await startSource({ 'v1 configmaps': configMaps(1) }), 'imported --deletion-protection')),
  ]);
  expect((await ok('cluster list')).stdout).toMatch(/PROTECTED\n.*\nimported [^\n]* yes\nother [^\n]* yes\n/s);
  expect((await ok('cluster get other')).stdout).toMatch(/Deletion protection: +on/);
  for (const line of ['cluster delete other', 'snapshot restore other dev.snapshot', 'cluster update other --ttl 1s']) {
    const { code, stdout } = await typing('y\n', line);
    expect([code, stdout.includes(QUESTION), /protect/i.test(stdout)], stdout).toEqual([1, false, true]);
  }
  await ok('cluster update other --no-deletion-protection');
  expect((await ok('snapshot restore other other.snapshot --dry-run')).stderr).toContain('another cluster named other');
});

test('a server of release 0.3.0', async () => {
  const server = await startLocalCluster(['--replicas=1'], undefined, releaseFolder(RELEASE_0_3_0));
  onTestFinished(() => server.stop().then(server.remove));
  const data = `--data ${join(server.folder, 'data')}`;
  for (const line of ['create a', 'create a --from-snapshot dev.snapshot', 'update default'])
    expect(await failure(run(`cluster ${line} --deletion-protection ${data}`))).toContain(
      'does not support deletion protection',
    );
  await ok(`cluster create a --no-deletion-protection ${data}`);
  await ok(`cluster delete a ${data}`);
});

test('the empty deployment after a lost data folder', async () => {
  await ok('snapshot save default default.snapshot');
  const server = await startLocalCluster(['--replicas=1']);
  onTestFinished(() => server.stop().then(server.remove));
  const data = `--data ${join(server.folder, 'data')}`;
  for (const line of ['restore default default.snapshot --dry-run', 'save default default.snapshot'])
    expect((await ok(`snapshot ${line} ${data}`)).stderr).toContain('another cluster named default');
  writeFileSync(join(folder, 'root.key'), read('.gunwale/root.key'));
  await ok(`backup save gunwale.backup ${data}`);
  await follow('A backup was replaced', { flags: data });
  await ok(`cluster get dev ${data}`);
});

test('every runbook was followed', () => {
  expect([...unused]).toEqual([]);
});
