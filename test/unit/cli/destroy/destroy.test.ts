import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { fingerprintOf, generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { readRecord } from '../../../../src/cli/deploy/state.ts';
import { addressesOf, checkKey, describeClusters, isOwnUrl, reach } from '../../../../src/cli/destroy/access.ts';
import { checkBackupFile } from '../../../../src/cli/destroy/backup.ts';
import { forgetDeployment } from '../../../../src/cli/destroy/folder.ts';
import { deletedRows, formatRows, leftRows } from '../../../../src/cli/destroy/listing.ts';
import { askToDestroy } from '../../../../src/cli/destroy/prompt.ts';
import { isGunwale, type Worker, type WorkerBinding } from '../../../../src/cli/destroy/worker.ts';
import { kubeconfig } from '../../../../src/local/kubeconfig/kubeconfig.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

const DEV = 'https://prod.acme.workers.dev';
const DOMAIN = 'https://k8s.example.com';
const secret = (name: string): WorkerBinding => ({ name, type: 'secret_text' });
const objects = (script_name?: string): WorkerBinding[] =>
  ['Replica', 'ControlLoops'].map((class_name) => ({
    name: class_name,
    type: 'durable_object_namespace',
    class_name,
    script_name,
  }));
const worker = (fields: Partial<Worker> = {}): Worker => ({
  name: 'prod',
  accountId: 'acme',
  bindings: [...objects(), secret('GUNWALE_ROOT_KEY')],
  metadata: {},
  ...fields,
});

test.each<[string, WorkerBinding[], boolean]>([
  ['its own classes', objects(), true],
  ['GUNWALE_CONFIG', [secret('GUNWALE_CONFIG')], true],
  ['no bindings', [], false],
  ["a client's variables", [secret('GUNWALE_URL'), secret('GUNWALE_ROOT_KEY')], false],
  ['bindings to the classes of another Worker', objects('other'), false],
  ['a binding that happens to be called LOOPS', [{ name: 'LOOPS', type: 'kv_namespace' }], false],
])('a Worker with %s', (_, bindings, expected) => {
  expect(isGunwale({ name: 'prod', bindings })).toBe(expected);
});

test("a key is the Worker's also during a rotation, and another is refused", async () => {
  const [old, next] = [generateRootKey(), generateRootKey()];
  const rotating = worker({ metadata: { keyId: await fingerprintOf(`${next},${old}`) } });
  expect([await checkKey(rotating, old), await checkKey(rotating, undefined)]).toEqual([true, false]);
  await expect(checkKey(rotating, generateRootKey())).rejects.toThrow(/different root key.*\n.*without a key/);
});

describe('addresses', () => {
  const metadata = { domain: 'k8s.example.com' };

  test('a domain that has moved to another Worker is not used', () => {
    const moved = worker({ metadata, domains: [], workersDev: { url: DEV, enabled: true } });
    expect(addressesOf(moved, DOMAIN)).toEqual([DEV]);
    expect(isOwnUrl(moved, DOMAIN)).toBe(true);
  });

  test('workers.dev is not used when it is off', () => {
    expect(addressesOf(worker({ metadata, workersDev: { url: DEV, enabled: false } }), DEV)).toEqual([DOMAIN]);
  });

  test('the same name in another account is another deployment', () => {
    const found = worker({ workersDev: { url: DEV, enabled: true } });
    expect([DEV, 'https://prod.other.workers.dev'].map((url) => isOwnUrl(found, url))).toEqual([true, false]);
  });

  test("without lookups, a recorded URL counts only if it has the Worker's name", () => {
    const other = 'https://staging.acme.workers.dev';
    expect([DEV, other].map((url) => addressesOf(worker(), url))).toEqual([[DEV], []]);
    expect([DEV, other].map((url) => isOwnUrl(worker(), url))).toEqual([true, false]);
  });
});

test('without a key or an address, the reason is named', async () => {
  const configured = worker({ bindings: [secret('GUNWALE_CONFIG')] });
  const access = await reach(configured, generateRootKey(), []);
  expect(access).toEqual({ reason: expect.stringContaining('--enable-clusters') });
  expect(await describeClusters(configured, access)).toEqual({ lines: ['default (configured by GUNWALE_CONFIG)'] });
  expect(await reach(worker(), undefined, [DEV])).toEqual({ reason: expect.stringContaining('no root key') });
  expect(await reach(worker(), generateRootKey(), [])).toEqual({ reason: expect.stringContaining('--server') });
});

describe('the lists', () => {
  const full = worker({
    metadata: { domain: 'k8s.example.com', wildcardZone: 'example.com' },
    bindings: [
      { name: 'SNAPSHOTS', type: 'r2_bucket', bucket_name: 'saved' },
      { name: 'EGRESS', type: 'vpc_service', service_id: 'vpc-1' },
    ],
  });

  test('name what the Worker has, and nothing that it lacks', () => {
    expect(formatRows('', deletedRows(full, [], []))).toMatch(/domains +k8s.example.com\n +Routes +\*.k8s.example.com/);
    const left = formatRows('', leftRows(full));
    for (const text of ['saved, with its snapshots', '*.k8s.example.com, which', 'Certificates', 'vpc-1', 'egress'])
      expect(left).toContain(text);
    expect(formatRows('', leftRows(worker()))).not.toMatch(/R2|DNS|Certificates|VPC|Egress/);
  });

  test('remote text cannot move the cursor or add a line', () => {
    expect(formatRows('Title', [['Clusters', ['a\u001b[2J\nb\u202e']]])).toBe(
      'Title\n  Clusters         a\\u001b[2J b\\u202e\n\n',
    );
  });
});

describe('the questions', () => {
  const answer = (typed: string, offer?: string): Promise<boolean> =>
    askToDestroy('prod', offer, Readable.from([typed]), new PassThrough());

  test.each([
    ['\nprod\n', true],
    ['N\r\n prod \r\n', false],
    ['prod\nyes\nprod\n', true],
  ])('%j confirms', async (typed, backup) => {
    expect(await answer(typed, 'file')).toBe(backup);
  });

  test.each(['', 'y\n', 'y\ny\n', 'n\n\n', 'n\nPROD\n', 'prod\n'])('%j cancels', async (typed) => {
    await expect(answer(typed, 'file')).rejects.toThrow('Nothing was changed');
  });

  test('no backup is offered if none is possible', async () => {
    expect(await answer('prod\n')).toBe(false);
  });
});

test('a backup replaces no other kind of file', async () => {
  const folder = temporaryFolder({ 'root.key': generateRootKey(), empty: '' });
  for (const name of ['new', 'empty']) await checkBackupFile(join(folder, name));
  await expect(checkBackupFile(join(folder, 'root.key'))).rejects.toThrow('is not a backup');
  await expect(checkBackupFile(folder)).rejects.toThrow('not a regular file');
  await expect(checkBackupFile(join(folder, 'missing/file'))).rejects.toThrow('ENOENT');
  await expect(checkBackupFile('')).rejects.toThrow('needs the name of a file');
});

describe('the data folder', () => {
  const config = (server: string): string => kubeconfig(server, undefined, { token: 'token' });
  const record = { name: 'prod', accountId: 'acme', url: DEV, placement: '{}', flags: { 'anonymous-auth': 'false' } };

  /** Returns the files that were removed. */
  function forget(files: Record<string, string>, fields: object = {}): string[] {
    const data = temporaryFolder({
      'cloudflare/deployment.json': JSON.stringify({ ...record, ...fields }),
      'cloudflare/root.key': 'key',
      ...files,
    });
    forgetDeployment(data, readRecord(data));
    expect(readRecord(data)).toEqual({ name: 'prod', accountId: 'acme', flags: {} });
    expect(readFileSync(join(data, 'cloudflare/root.key'), 'utf8')).toBe('key');
    const remaining = readdirSync(data, { recursive: true, withFileTypes: true }).map((entry) =>
      relative(data, join(entry.parentPath, entry.name)),
    );
    return Object.keys(files).filter((name) => !remaining.includes(name));
  }

  const deployed = { kubeconfig: config(DEV), 'cloudflare/operator.kubeconfig': config(`${DEV}/clusters/system`) };

  test("loses the deployment's kubeconfigs, and keeps its key and name", () => {
    expect(forget(deployed)).toEqual(Object.keys(deployed));
  });

  test('keeps a local cluster', () => {
    const local = { 'cluster.json': '{}', 'root.key': 'local', kubeconfig: config('https://127.0.0.1:6443') };
    expect(forget({ ...deployed, ...local })).toEqual(['cloudflare/operator.kubeconfig']);
  });

  test('keeps a kubeconfig that also names another cluster, is damaged, or cannot be written again', () => {
    const merged = `clusters:\n- cluster: {server: "${DEV}"}\n- cluster: {server: "${DOMAIN}"}\n`;
    expect(forget({ kubeconfig: merged, 'operator.kubeconfig': '{' })).toEqual([]);
    expect(forget(deployed, { placement: undefined })).toEqual(['cloudflare/operator.kubeconfig']);
  });
});
