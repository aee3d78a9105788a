/** kubectl and the official client libraries, each on a watch that is silent for longer than the edge allows. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { PADDING_MS } from '../../src/protocol/edge.ts';
import { JAVA_LIBRARIES, PYTHON, QUIET_GO_CLIENT } from '../clients/programs.ts';
import { launch, type Running } from '../e2e/cli/run.ts';
import { findKubectl } from '../runner/kubectl.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, named } from './rig/support/api.ts';

const IDLE_MS = PADDING_MS + 8_000;
const MAPS = `${CORE}/configmaps`;
const source = (path: string): string => join(import.meta.dirname, '../clients', path);
/** Each prints `open`, its events and `end`. */
const CLIENTS: Record<string, string[]> = {
  'client-go': [QUIET_GO_CLIENT, 'protobuf', 'gzip'],
  'client-go without gzip': [QUIET_GO_CLIENT, 'protobuf', 'identity'],
  'client-go with JSON': [QUIET_GO_CLIENT, 'json', 'gzip'],
  Python: [PYTHON, source('python/quiet.py')],
  Java: ['java', '-cp', `${JAVA_LIBRARIES}/*`, source('java/Quiet.java')],
  JavaScript: [process.execPath, source('node/quiet.ts')],
};
let rig: Rig;

beforeAll(async () => {
  rig = await startRig({ idleTimeoutMs: IDLE_MS, settings: { controlLoops: 'none' } });
});
afterAll(() => rig.stop());

function start(command: string[]): Running {
  const running = launch(command, rig.data, { KUBECONFIG: rig.kubeconfig });
  onTestFinished(() => void running.child.kill('SIGKILL'));
  return running;
}

async function startClients(timeoutSeconds: number): Promise<[string, Running][]> {
  const { metadata } = await rig.json<{ metadata: { resourceVersion: string } }>(MAPS);
  return Object.entries(CLIENTS).map(([name, command]) => [
    name,
    start([...command, metadata.resourceVersion, String(timeoutSeconds)]),
  ]);
}

async function expectOutputs(clients: [string, Running][], stdout: string): Promise<void> {
  for (const [name, { ended }] of clients) {
    const outcome = await ended;
    expect.soft(outcome, `${name}: ${outcome.stderr}`).toMatchObject({ code: 0, stdout });
  }
}

test('a watch without any event ends in good order', async () => {
  await expectOutputs(await startClients(3), 'open\nend\n');
});

test('a watch opens at once, shows an event after the idle limit, and ends in good order', {
  timeout: 180_000,
}, async () => {
  const kubectl = start([findKubectl(), 'get', 'configmaps', '--watch']);
  // Padding also follows the event.
  const clients = await startClients((2 * PADDING_MS) / 1000 + 5);
  await Promise.all(clients.map(([, running]) => running.printed('open')));
  await sleep(IDLE_MS + 1_000);
  await rig.json(MAPS, { body: named('late') });
  await Promise.all([kubectl, ...clients.map(([, running]) => running)].map((running) => running.printed('late')));
  await expectOutputs(clients, 'open\nADDED late\nend\n');
  expect((await kubectl.stop()).stdout).toMatch(/^NAME .*\nlate .*\n$/);
});
