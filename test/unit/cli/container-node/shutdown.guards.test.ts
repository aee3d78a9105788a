/** How a node's pods end when it stops. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { setImmediate as tick } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { stopPods } from '../../../../src/cli/container-node/shutdown.ts';
import { listen } from '../../../e2e/cli/run.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

interface Spec {
  containers: { name: string; [field: string]: unknown }[];
  initContainers?: { name: string; [field: string]: unknown }[];
  [field: string]: unknown;
}

/** Each container's id is its name. */
async function stop(spec: Spec, calls: string[] = [], limitSeconds = 60) {
  const [recordFolder, warnings] = [temporaryFolder(), [] as string[]];
  const names = [...(spec.initContainers ?? []), ...spec.containers].map(({ name }) => name);
  const record = (id: string): string => join(recordFolder, id, 'status');
  for (const name of names) {
    mkdirSync(join(recordFolder, name));
    writeFileSync(record(name), 'running');
  }
  const runtime = {
    running: async () => names.map((name) => ({ id: name, name, podUid: 'uid' })),
    async exec(id: string, command: readonly string[]) {
      calls.push(`exec ${id} ${command.join(' ')}`);
      if (command[0] === 'false') throw new Error('a password');
      if (command[0] === 'quit') writeFileSync(record(id), 'exited');
    },
    async stop(id: string, seconds: number) {
      calls.push(`signal ${id} ${seconds}`);
      await tick();
      writeFileSync(record(id), 'exited');
      calls.push(`exited ${id}`);
    },
  };
  const metadata = { uid: 'uid', namespace: 'default', name: 'db' };
  const pods = [{ metadata, spec: { restartPolicy: 'Always', ...spec }, status: { podIP: '127.0.0.1' } }] as never;
  await stopPods({ runtime, pods, limitSeconds, recordFolder, warn: (line) => warnings.push(line) });
  return { calls, warnings, records: names.map((name) => readFileSync(record(name), 'utf8')) };
}

const withoutSeconds = (calls: string[]): string[] => calls.map((call) => call.replace(/ \d+$/, ''));

test('hooks run first, and sidecars end last, in reverse order', async () => {
  const { calls } = await stop({
    initContainers: ['first', 'second'].map((name) => ({ name, restartPolicy: 'Always' })),
    containers: [{ name: 'main', lifecycle: { preStop: { exec: { command: ['save', 'now'] } } } }],
  });
  const ends = ['main', 'second', 'first'].flatMap((name) => [`signal ${name}`, `exited ${name}`]);
  expect(withoutSeconds(calls)).toEqual(['exec main save now', ...ends]);
});

test('an HTTP hook reaches a named port, and a hook that fails does not hold up the signal', async () => {
  const calls: string[] = [];
  const server = createServer((request, response) => response.end(void calls.push(`GET ${request.url}`)));
  onTestFinished(() => void server.close());
  const ports = [{ name: 'admin', containerPort: await listen(server) }];
  await stop(
    { containers: [{ name: 'web', ports, lifecycle: { preStop: { httpGet: { port: 'admin', path: 'quit' } } } }] },
    calls,
  );
  expect(withoutSeconds(calls)).toEqual(['GET /quit', 'signal web', 'exited web']);
  expect(
    await stop({ containers: [{ name: 'a', lifecycle: { preStop: { exec: { command: ['false'] } } } }] }),
  ).toMatchObject({
    warnings: ['the preStop hook of container a in pod default/db failed.'],
    records: ['exited'],
  });
});

test('a pod gets its grace period, up to the limit', async () => {
  const signalOf = async (terminationGracePeriodSeconds: number) =>
    (await stop({ terminationGracePeriodSeconds, containers: [{ name: 'a' }] })).calls[0];
  expect([await signalOf(0), await signalOf(45), await signalOf(600)]).toEqual([
    'signal a 2',
    'signal a 45',
    'signal a 60',
  ]);
  expect((await stop({ containers: [{ name: 'a' }] }, [], 0)).warnings).toEqual([
    expect.stringContaining('default/db was killed'),
  ]);
});

test.for(['Never', 'OnFailure'])(
  'a pod with the policy %s does not succeed by being stopped',
  async (restartPolicy) => {
    expect((await stop({ restartPolicy, containers: [{ name: 'job' }] })).records).toEqual(['running']);
  },
);

test('a Job does not succeed by a hook that ends its container', async () => {
  const containers = [{ name: 'job', lifecycle: { preStop: { exec: { command: ['quit'] } } } }];
  expect((await stop({ restartPolicy: 'Never', containers })).records).toEqual(['running']);
});
