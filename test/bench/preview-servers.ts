/** Control planes with nodes that run nothing. Each keeps one copy of its data. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { untilNodesReady } from '../../src/local/node-readiness.ts';
import { projectFile } from '../../src/local/project.ts';
import { Api } from '../e2e/api.ts';
import { BINARIES } from '../reference/release.ts';
import type { RunFile } from '../support/local-cluster.ts';
import { Processes, type Server } from './processes.ts';
import { buildReference, startReference } from './reference.ts';

/** Resolves when the nodes accept pods. */
export type StartWithNodes = (folder: string, nodes: number) => Promise<Server & { startMs: number }>;

/** The default client rate limits would slow the reference down. */
const CONTROLLER_FLAGS = ['--leader-elect=false', '--secure-port=0', '--kube-api-qps=1000', '--kube-api-burst=2000'];

/** Builds what {@link referenceWithNodes} runs. */
export const buildReferenceWithNodes = (): Promise<void> =>
  buildReference(['kube-controller-manager', 'kube-scheduler', 'fakenodes']);

export const runWithNodes: StartWithNodes = async (folder, nodes) => {
  const started = performance.now();
  // The command ends with its input.
  const args = ['run', `--simulated-nodes=${nodes}`, '--', 'sh', '-c', 'echo "$KUBECONFIG"; exec cat'];
  const child = spawn(process.execPath, [projectFile('src/cli/gunwale.mjs'), ...args], {
    env: { ...process.env, TMPDIR: folder },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  const [line] = await Promise.race([once(child.stdout, 'data'), closed]);
  if (!Buffer.isBuffer(line)) throw new Error('gunwale run did not start');
  const kubeconfig = String(line).trim();
  const { launcher, processes } = JSON.parse(readFileSync(join(dirname(kubeconfig), 'run.json'), 'utf8')) as RunFile;
  const stop = async (): Promise<void> => {
    child.stdin.end();
    await closed;
  };
  return { kubeconfig, pids: [launcher, ...Object.values(processes)], stop, startMs: performance.now() - started };
};

export const referenceWithNodes: StartWithNodes = async (folder, nodes) => {
  const server = await startReference(folder, 'certificate', 1);
  const started = performance.now() - server.startMs;
  const [controllers, api, target] = [
    new Processes(folder),
    new Api(server.kubeconfig),
    `--kubeconfig=${server.kubeconfig}`,
  ];
  for (const name of ['kube-controller-manager', 'kube-scheduler'])
    controllers.start(join(BINARIES, name), [target, ...CONTROLLER_FLAGS]);
  // Gunwale's simulated nodes do not wait for probes either.
  controllers.start(join(BINARIES, 'fakenodes'), [target, `--nodes=${nodes}`, '--ready-at-once']);
  await controllers.waitFor(() => api.get('/api/v1/namespaces/default/serviceaccounts/default'));
  await untilNodesReady({ get: async (path) => (await api.get(path)).json }, nodes, new AbortController().signal);
  return {
    kubeconfig: server.kubeconfig,
    pids: [...server.pids, ...controllers.pids],
    stop: () => controllers.stop().then(server.stop),
    startMs: performance.now() - started,
  };
};
