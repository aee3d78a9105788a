/** What must work on every operating system. It needs only Node.js, npm and kubectl, so it runs without the test runner. */

import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { OWN_SESSION, spawnProgram } from '../../../src/local/platform/children.ts';
import { processInfo, psReader } from '../../../src/local/platform/process-info.ts';
import { isWindows, signalChild } from '../../../src/local/platform/system.mjs';
import { projectFile } from '../../../src/local/project.ts';
import { wranglerScript } from '../../../src/local/wrangler.ts';
import { MockProvider } from '../../support/oidc/mock-provider.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { OFFLINE } from './run.ts';

const PATIENT = { timeout: 180_000, interval: 200 };
const GUNWALE = [process.execPath, projectFile('src/cli/gunwale.mjs')];
const KUBECTL = process.env.KUBECTL ?? 'kubectl';

function start([program, ...args]: string[], env: object = {}) {
  const child = spawnProgram(program!, args, {
    ...OWN_SESSION,
    cwd: projectFile(),
    env: { ...process.env, ...OFFLINE, ...env },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const ended = once(child, 'close').then(([code]) => ({ code, output }));
  onTestFinished(() => signalChild(child, 'SIGKILL', { group: true }));
  return { child, ended, printed: (text: string) => expect.poll(() => output, PATIENT).toContain(text) };
}

async function run(command: string[], env?: object): Promise<string> {
  const { code, output } = await start(command, env).ended;
  expect(code, output).toBe(0);
  return output;
}

const isRunning = (pid: number): Promise<boolean> => Promise.try(() => process.kill(pid, 0)).catch(() => false);

async function npmStart(data: string): Promise<{ kill(): Promise<void> }> {
  const server = start(['npm', 'start', '--', '--port=0', '--processes=2', '--data', data]);
  await server.printed('Ready after');
  const { launcher, processes } = JSON.parse(readFileSync(join(data, 'run.json'), 'utf8'));
  return {
    async kill() {
      process.kill(launcher, 'SIGKILL');
      for (const pid of Object.values<number>(processes)) await expect.poll(() => isRunning(pid), PATIENT).toBe(false);
    },
  };
}

// Linux has /proc, but also runs what macOS uses.
test('processes can be read', async () => {
  const reader = isWindows ? processInfo : psReader;
  expect(await reader.invocation(process.pid)).toEqual({
    parent: process.ppid,
    args: expect.arrayContaining([expect.stringContaining('vitest')]),
  });
  expect((await reader.stats(process.pid)).residentBytes).toBeGreaterThan(1e7);
});

test('`npm start` locks its folder, leaves no process when it is killed, and keeps its data', async () => {
  const data = join(temporaryFolder(), "zoë's data");
  const env = { KUBECONFIG: join(data, 'kubeconfig') };
  const first = await npmStart(data);
  await run([KUBECTL, 'create', 'namespace', 'kept'], env);
  await run([...GUNWALE, 'doctor', '--data', data]);
  expect((await start([...GUNWALE, 'start', '--port=0', '--data', data]).ended).output).toContain('is in use');
  await first.kill();
  const second = await npmStart(data);
  expect(await run([KUBECTL, 'get', 'namespaces'], env)).toContain('kept');
  await second.kill();
});

test('`gunwale run` starts npm, returns its exit code and removes the cluster', async () => {
  const project = temporaryFolder({ 'package.json': '{"scripts":{"test":"kubectl get namespaces && exit 7"}}' });
  const temporary = temporaryFolder();
  const { ended } = start([...GUNWALE, 'run', '--', 'npm', '--prefix', project, 'test'], {
    TMPDIR: temporary,
    TEMP: temporary,
  });
  expect(await ended).toEqual({ code: 7, output: expect.stringContaining('kube-system') });
  expect(readdirSync(temporary).filter((name) => name.startsWith('gunwale'))).toEqual([]);
  expect((await start([...GUNWALE, 'run', '--', 'no-such-command']).ended).code).toBe(127);
});

test('`gunwale/testing` starts and clones a cluster', async () => {
  const { startCluster } = createRequire(import.meta.url)('gunwale/testing');
  const cluster = await startCluster({ simulatedNodes: 1 });
  onTestFinished(cluster.stop);
  const { kubeconfig } = await cluster.clone();
  expect(await run([KUBECTL, 'get', 'nodes'], { KUBECONFIG: kubeconfig })).toContain('simulated-');
  await cluster.stop();
  expect(existsSync(kubeconfig)).toBe(false);
});

test('a user signs in through the standalone client', async () => {
  const [provider, folder] = [await MockProvider.start({}), temporaryFolder()];
  const client = projectFile('build/assets/client/gunwale.cjs');
  if (isWindows) writeFileSync(join(folder, 'gunwale.cmd'), `@node "${client}" %*`);
  else writeFileSync(join(folder, 'gunwale'), readFileSync(client), { mode: 0o755 });
  writeFileSync(join(folder, 'ca.pem'), provider.ca);
  const server = await npmStart(join(folder, 'data'));
  const env = {
    PATH: folder + delimiter + process.env.PATH,
    KUBECONFIG: join(folder, 'kubeconfig'),
    GUNWALE_KUBECONFIG: join(folder, 'data/operator.kubeconfig'),
    GUNWALE_CACHE_DIR: folder,
    GUNWALE_OIDC_FLOW: 'device',
  };
  const trust = [
    `--oidc-issuer-url=${provider.issuer}`,
    '--oidc-client-id=gunwale',
    `--oidc-ca-file=${join(folder, 'ca.pem')}`,
  ];
  await run(['gunwale', 'cluster', 'update', 'system', ...trust], env);
  const printed = await run(['gunwale', 'cluster', 'kubeconfig', 'system', '--exec'], env);
  writeFileSync(env.KUBECONFIG, printed.slice(printed.indexOf('{'), printed.lastIndexOf('}') + 1));
  const { child, ended } = start([KUBECTL, 'auth', 'whoami'], env);
  createInterface(child.stderr).on('line', (line) => void provider.follow(line));
  expect((await ended).output).toContain('#ann');
  expect((await start(['gunwale', 'cluster', 'list', '--kubeconfig', env.KUBECONFIG], env).ended).output).toContain(
    '#ann',
  );
  await server.kill();
});

test('`wrangler dev` writes a kubeconfig that works', async () => {
  await start([process.execPath, wranglerScript(), 'dev']).printed('Ready on');
  expect(await run([KUBECTL, 'get', 'namespaces'], { KUBECONFIG: projectFile('.gunwale/dev/kubeconfig') })).toContain(
    'kube-system',
  );
});

test('`npm run deploy` bundles the Worker', async () => {
  expect(await run(['npm', 'run', 'deploy', '--', '--dry-run', '--data', temporaryFolder()])).toContain(
    'nothing was uploaded',
  );
});
