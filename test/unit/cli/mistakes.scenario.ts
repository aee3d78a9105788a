import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterObject, ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import type { ClusterInfo } from '../../../src/apiserver/tenants/management.ts';
import { generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import { updateWarnings } from '../../../src/cli/cluster/update-warnings.ts';
import { type DeployFlags, declareDeployFlags } from '../../../src/cli/deploy/flags.ts';
import { provision } from '../../../src/cli/deploy/provision.ts';
import { deploySettings } from '../../../src/cli/deploy/settings.ts';
import { undoWarning } from '../../../src/cli/deploy/stored-settings.ts';
import { recover } from '../../../src/cli/replicas/recover.ts';
import { whenIdle } from '../../../src/cli/shared/busy.ts';
import { ApiError, Client } from '../../../src/cli/shared/client.ts';
import { foreignSnapshot } from '../../../src/cli/snapshot/origin.ts';
import { restoreSnapshot } from '../../../src/cli/snapshot/restore.ts';
import { saveSnapshot } from '../../../src/cli/snapshot/save.ts';
import { encrypted } from '../../../src/management/snapshots/envelope.ts';
import type { SnapshotHeader } from '../../../src/management/snapshots/format.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { issue } from '../../support/tls.ts';

const SNAPSHOT = readFileSync(join(import.meta.dirname, '../management/snapshots/testdata/v1.jsonl'));
const SOURCE = { label: 'the snapshot', open: async () => [SNAPSHOT] };
const [EARLY, LATE] = ['2026-01-01T00:00:00Z', '2026-01-02T00:00:00Z'];
const BUSY = {
  message: 'a move is in progress',
  details: { causes: [{ reason: 'OperationInProgress', message: '' }] },
};
const CLOSED = { authentication: { anonymous: { enabled: false, conditions: [] } } };

function captureStderr(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(process.stderr, 'write').mockImplementation((text) => lines.push(String(text)) > 0);
  onTestFinished(() => spy.mockRestore());
  return lines;
}

function deployFlags(line: string): DeployFlags {
  const command = new Command();
  const flags = declareDeployFlags(command);
  command.parse(line.split(' '), { from: 'user' });
  return flags();
}

test.each([
  [{ clusterUid: 'a' }, { uid: 'a' }, undefined],
  [{ clusterUid: 'a', cluster: 'renamed' }, { uid: 'a' }, undefined],
  [{ clusterUid: 'a' }, {}, undefined],
  [{ clusterUid: 'a' }, { uid: 'b' }, 'another cluster named dev'],
  [{ cluster: 'prod' }, { uid: 'a' }, 'of cluster prod'],
  [{ createdAt: LATE }, { uid: 'a', creationTimestamp: EARLY }, undefined],
  [{ createdAt: EARLY }, { uid: 'a', creationTimestamp: LATE }, 'another cluster named dev'],
])('a snapshot with %j is, for a cluster with %j, %s', (fields, identity, expected) => {
  const header = { cluster: 'dev', createdAt: LATE, ...fields } as SnapshotHeader;
  expect(foreignSnapshot(header, { name: 'dev', ...identity })).toEqual(expected && expect.stringContaining(expected));
});

test('a save keeps a file that is not its own, and never replaces a kept one', async () => {
  const printed = captureStderr();
  const locked = String(await buffer(encrypted([SNAPSHOT], 'root-key', generateRootKey())));
  const folder = temporaryFolder({
    empty: '',
    locked,
    notes: 'second',
    'notes.kept-1': 'first',
    own: String(SNAPSHOT),
  });
  for (const name of ['empty', 'locked', 'notes', 'own']) await saveSnapshot(SOURCE, join(folder, name), { yes: true });
  const kept = readdirSync(folder).filter((name) => name.includes('.kept'));
  expect(Object.fromEntries(kept.map((name) => [name, readFileSync(join(folder, name), 'utf8')]))).toEqual({
    'locked.kept-1': locked,
    'notes.kept-1': 'first',
    'notes.kept-2': 'second',
  });
  expect(readFileSync(join(folder, 'notes'))).toEqual(SNAPSHOT);
  expect(printed.filter((line) => line.startsWith('Warning'))).toEqual([
    expect.stringContaining('encrypted with another key'),
    expect.stringContaining('not a snapshot'),
  ]);
});

test.each<[ClusterSpec, ClusterSpec, string?]>([
  [{}, { ttl: '23h' }, 'deletes cluster dev at once'],
  [{}, { ttl: '25h' }],
  [{}, { ttl: 'soon' }],
  [{ ttl: '1h' }, { ttl: '1h' }],
  [{ settings: { staticTokens: 'secret,user,1' } }, {}, 'cluster dev: staticTokens.'],
  [{ settings: { featureGates: { A: true } } }, { settings: { featureGates: { B: true } } }, ': featureGates.A.'],
  [{ settings: { authentication: { jwt: [{}] } } }, { settings: CLOSED }, ': authentication.jwt.'],
  [{ settings: { eventTTLSeconds: 1 } }, { settings: { eventTTLSeconds: 2 } }],
  [{ settings: { serviceClusterIPRange: '10.0.0.0/24', offline: true, ...CLOSED } }, {}],
  [{ limits: { storage: '4Gi', watches: 1 } }, { limits: { watches: 2 } }, 'cluster dev: storage=4Gi.'],
  [{ egress: { allow: ['a.test', 'b.test'] } }, { egress: { allow: ['b.test'] } }, 'no longer call a.test.'],
  [{ egress: { allow: ['a.test'] } }, {}],
  [{ nodes: 1 }, { nodes: 0 }, 'all data in their volumes'],
  [
    { nodes: 1, deletionProtection: true },
    { nodes: 0, deletionProtection: true },
  ],
])('an update of a day-old cluster from %j to %j', (spec, next, expected) => {
  const cluster = { metadata: { name: 'dev', creationTimestamp: EARLY }, spec } as ClusterObject;
  const warnings = updateWarnings(cluster, next, new Date(LATE));
  expect(warnings).toEqual(expected ? [expect.stringContaining(expected)] : []);
  expect(warnings.join()).not.toContain('secret');
});

test.each([
  ['--requestheader-allowed-names=a', { 'anonymous-auth': 'false' }, ': --anonymous-auth.'],
  ['--requestheader-allowed-names=a', {}, ': --anonymous-auth.'],
  ['--reset-settings --anonymous-auth=false', {}, ': staticTokens.'],
  ['--anonymous-auth=true', { 'anonymous-auth': 'false' }, undefined],
  ['--event-ttl=1h', { 'anonymous-auth': 'false' }, undefined],
])('deploy %s, where the stored flags are %j', (line, stored, expected) => {
  const cluster = { flags: stored, settings: { ...CLOSED, staticTokens: '(hidden)' } } as unknown as ClusterInfo;
  const flags = deployFlags(line);
  expect(undoWarning(cluster, flags, deploySettings(flags, {}))).toEqual(expected && expect.stringContaining(expected));
});

test('a restore waits for another operation before and after its upload, and says so once', async () => {
  const printed = captureStderr();
  const calls = { POST: 0, GET: 0 };
  const json = async <T>(method: string): Promise<T> => {
    if (method === 'POST' && ++calls.POST < 3) throw new ApiError(409, BUSY.message, BUSY.details);
    const isDone = method === 'GET' && printed.length > 1 && ++calls.GET > 1;
    return (isDone ? { phase: 'Done' } : { id: 'a', phase: 'Verified', message: 'a rotation is in progress' }) as T;
  };
  await restoreSnapshot({ json }, 'dev', SOURCE);
  expect(printed).toEqual([
    'Waiting: a move is in progress\n',
    'Waiting: a rotation is in progress\n',
    expect.stringContaining('Restored 5 objects'),
  ]);
});

test('the wait ends at the timeout, and no other conflict is retried', async () => {
  for (const [timeoutMs, details] of [
    [0, BUSY.details],
    [60_000, undefined],
  ] as const) {
    const start = vi.fn(() => Promise.reject(new ApiError(409, BUSY.message, details)));
    await expect(whenIdle(timeoutMs, start)).rejects.toThrow(BUSY.message);
    expect(start).toHaveBeenCalledOnce();
  }
});

test('after its upload, a deploy warns of what the earlier code did not tell, and waits for another operation', async () => {
  const printed = captureStderr();
  let writes = 0;
  const server = createServer(await issue('CN=localhost'), ({ method }, response) => {
    const isBusy = method === 'PUT' && ++writes < 3;
    response
      .writeHead(isBusy ? 409 : 200)
      .end(JSON.stringify(isBusy ? { kind: 'Status', ...BUSY } : { settings: CLOSED }));
  });
  onTestFinished(() => void server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new Client({ server: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, insecure: true });
  await provision(client, deployFlags('--reset-settings --yes'), {});
  expect([writes, printed]).toEqual([
    3,
    [expect.stringContaining('--anonymous-auth'), 'Waiting: a move is in progress\n'],
  ]);
});

test('a dry run of a recovery says what would be lost, and only reads', async () => {
  const printed = captureStderr();
  const replicas = [
    { id: 1, state: 'intact', standing: { lastIndex: 7, lastWriteAt: 0 } },
    { id: 2, state: 'missing' },
  ];
  const json = vi.fn(async () => ({ action: 'recover', survivor: 1, replicas }));
  await recover({ json } as unknown as Client, { name: 'dev', shard: 'main', yes: true, dryRun: true });
  expect(json.mock.calls).toEqual([['GET', '/gunwale/shards/main/recovery']]);
  expect(printed.join('')).toMatch(/may be lost.*Dry run: nothing was changed/s);
});

test('a restore returns only when a lost shard is replaced', async () => {
  const printed = captureStderr();
  const conditions = ['Ready', 'Reconciled'].map((type) => ({ type, status: 'True', observedGeneration: 1 }));
  const names = ['events', 'events', 'events-2'];
  const json = async <T>(_method: string, path: string): Promise<T> => {
    if (path.includes('/restore')) return { id: 'a', phase: 'Done', lostShards: ['events'] } as T;
    const status = { observedGeneration: 1, conditions, shards: [{ name: names.shift() }] };
    return { metadata: { generation: 1 }, spec: {}, status } as T;
  };
  await restoreSnapshot({ json }, 'dev', SOURCE);
  expect([names, printed]).toEqual([[], [expect.stringContaining('Restored 5 objects')]]);
});
