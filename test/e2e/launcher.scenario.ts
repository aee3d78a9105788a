import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { runningEndpoint } from '../../src/local/transport/open.ts';
import { replicaName } from '../../src/protocol/groups/address.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { askReplica } from '../support/replica-status.ts';
import { kubectl } from './kubectl.ts';

const root = join(import.meta.dirname, '../..');
const folder = mkdtempSync(join(tmpdir(), 'gunwale-launcher-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('of two starts on a folder at once one is refused', async () => {
  const starts = await Promise.allSettled([0, 1].map(() => startLocalCluster([], join(folder, 'at-once'))));
  const reasons = starts.map((start) => (start.status === 'rejected' ? String(start.reason) : 'started'));
  for (const start of starts) if (start.status === 'fulfilled') expect(await start.value.stop()).toBe(0);
  expect(reasons.filter((reason) => reason === 'started')).toHaveLength(1);
  expect(reasons.find((reason) => reason !== 'started')).toContain('is in use');
});

/** What the launcher says when it gives up; a launcher that does not end by itself fails the test. */
async function refusal(name: string, args: string[]): Promise<string> {
  const error = await startLocalCluster(args, join(folder, name)).then(
    () => 'it started',
    (reason: Error) => reason.message,
  );
  expect(error).toMatch(/^the cluster did not start: (.* …\n)*gunwale: [^\n]+\n$/);
  return error;
}

test('a port that is taken ends the start with a sentence', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  expect(await refusal('port', ['--port', String(port)])).toContain(`Port ${port} on 127.0.0.1 is taken`);
  server.close();
});

test.each([
  ['an argument that it does not know', ['--prot', '1'], 'Unknown argument --prot'],
  ['a control loop that does not exist', ['--control-loops', 'namespace,gc'], '"gc"'],
  ['a quota with an unknown unit', ['--quota-backend-bytes', '2GB'], 'with a suffix such as 500Mi'],
  ['an address that is none', ['--advertise-address', 'here'], 'here is no IP address'],
  [
    'a data folder that is a file',
    ['--data', import.meta.filename],
    `${import.meta.filename} cannot be the data folder`,
  ],
])('%s ends the start with a sentence', async (_, args, reason) => {
  expect(await refusal('wrong', args)).toContain(reason);
});

test('a second start on a folder in use is refused, whatever the addresses', async () => {
  const first = await startLocalCluster(['--bind-address', '::1'], join(folder, 'used'));
  expect(first.run().url).toBe(`https://[::1]:${first.run().port}`);
  expect(kubectl(['get', 'namespaces', '--kubeconfig', first.run().kubeconfig])).toContain('kube-system');
  expect(await refusal('used', [])).toContain('is in use');
  expect(await first.stop()).toBe(0);
});

test('processes of replicas refuse those of others, and do not outlive a launcher that is killed', async () => {
  const { child, run, tenant } = await startLocalCluster(['--processes', '3'], join(folder, 'apart'));
  const { sockets } = run();
  const ask = (process: number, id: number) =>
    askReplica(runningEndpoint(sockets, `replica-${process}`), `/${replicaName(tenant, 'main', id)}/status`);
  for (const process of [1, 2, 3])
    for (const id of [1, 2, 3])
      if (id === process) await ask(process, id);
      else await expect(ask(process, id)).rejects.toThrow('421');
  child.kill('SIGKILL');
  const end = () => ask(1, 1).catch(({ code }: NodeJS.ErrnoException) => code);
  await expect.poll(end, { timeout: 60_000 }).toBe('ECONNREFUSED');
});

test('whoever ends npm while the cluster starts ends it all', async () => {
  const data = join(folder, 'early');
  const npm = spawn('npm', ['start', '--', '--port', '0', '--data', data], { cwd: root, stdio: 'pipe' });
  let output = '';
  npm.stdout.on('data', (text: Buffer) => (output += text.toString()));
  const ended = once(npm, 'exit');
  const run = join(data, 'run.json');
  await expect.poll(() => existsSync(run), { timeout: 180_000 }).toBe(true);
  const { processes } = JSON.parse(readFileSync(run, 'utf8')) as { processes: Record<string, number> };
  npm.kill('SIGTERM');
  await ended;
  expect(output).not.toContain('Ready');
  expect(existsSync(run)).toBe(false);
  for (const pid of Object.values(processes)) expect(() => process.kill(pid, 0)).toThrow('ESRCH');
});

test('a data folder of a later version ends the start with a sentence', async () => {
  mkdirSync(join(folder, 'later/data'), { recursive: true });
  writeFileSync(join(folder, 'later/data/cluster.json'), '{"format": 999}');
  expect(await refusal('later', [])).toContain('has format 999');
});

test('a wrong configuration ends the start with its path and the reason', async () => {
  const path = join(folder, 'authentication.yaml');
  writeFileSync(path, 'kind: Policy\n');
  expect(await refusal('configuration', [`--authentication-config=${path}`])).toContain(path);
});
