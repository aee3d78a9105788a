// From nothing to a chart that serves a request, on one container node: Gunwale, and the same node on the reference.
// Run it as the suite bench-containers. test/bench/README.md has the method.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { buildSync } from 'esbuild';
import { CONTAINER_FLAGS } from '../../src/cli/host/containers.ts';
import { Engine } from '../../src/cli/host/engine.ts';
import { serveRelay } from '../../src/cli/host/host-relay.ts';
import { uploadThroughEngine } from '../../src/cli/host/image-upload.ts';
import { BUSYBOX_ARCHIVE, imageWith } from '../containers/node-image.ts';
import { ENGINE_FOLDER, podman } from '../containers/podman.ts';
import { findHelm } from '../edge/acceptance/helm.ts';
import { GUNWALE } from '../node/join.ts';
import { run } from '../node/run.ts';
import { kubectlProgram } from '../node/testbed.ts';
import { BINARIES } from '../reference/release.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { median } from '../support/median.ts';
import { retry } from '../support/poll.ts';
import { Processes } from './processes.ts';
import { startReference } from './reference.ts';

const ROUNDS = 3;
const PACE = { timeoutMs: 180_000, intervalMs: 100 };
const RELAYED = 'https://127.0.0.1:6443';
process.env.PATH = ENGINE_FOLDER + delimiter + process.env.PATH;

interface Sample {
  seconds: number;
  mebibytes: number;
}

const secondsSince = (start: number): number => (performance.now() - start) / 1000;

function descendants(pid: number): number[] {
  const tasks = readdirSync(`/proc/${pid}/task`).map((task) =>
    readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8'),
  );
  return [pid, ...tasks.flatMap((text) => text.split(' ').filter(Boolean).map(Number).flatMap(descendants))];
}

/** The proportional set size of every process that this one has started, and of the containers with their monitors. */
async function mebibytes(): Promise<number> {
  const ids = (await podman('ps', '--quiet')).trim().split('\n');
  const monitors = (await podman('inspect', '--format={{.State.ConmonPid}}', ...ids)).trim().split('\n').map(Number);
  const measure = async (): Promise<number> => {
    const pids = new Set([...descendants(process.pid).slice(1), ...monitors.flatMap(descendants)]);
    const sizes = [...pids].map((pid) =>
      Number(/^Pss: +(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0),
    );
    return sizes.reduce((sum, size) => sum + size) / 1024;
  };
  // A process may end between the listing and the reading.
  return retry('a stable list of processes', measure, PACE);
}

/** Installs the chart, and asks for its page until that comes. */
async function serveChart(
  kubeconfig: string,
  address: (get: (...args: string[]) => Promise<string>) => Promise<string>,
): Promise<void> {
  const env = { KUBECONFIG: kubeconfig, KUBECACHEDIR: `${kubeconfig}.cache` };
  await run([findHelm()!, 'install', 'web', join(CHECKOUT, 'docs/examples/chart'), '--set=ingress.className=gunwale'], {
    env,
  });
  const url = await retry(
    'an address',
    () => address((...args) => run([kubectlProgram(), 'get', ...args], { env })),
    PACE,
  );
  await retry('the page', () => run(['curl', '--fail', '--silent', '--insecure', '--max-time', '1', url]), PACE);
}

async function ingressUrl(get: (...args: string[]) => Promise<string>): Promise<string> {
  const host = await get('ingress', 'web', '-o', 'jsonpath={.status.loadBalancer.ingress[0].hostname}');
  if (host === '') throw new Error('none yet');
  return `https://${host}:6443/`;
}

async function gunwale(folder: string): Promise<Sample & { furtherSeconds: number }> {
  const start = performance.now();
  const script = 'echo "$KUBECONFIG"; exec cat';
  const flags = ['--port=6443', '--nodes=1', '--ingress=public'];
  const server = spawn(GUNWALE[0], [GUNWALE[1]!, 'run', ...flags, '--', 'sh', '-c', script], {
    env: { ...process.env, TMPDIR: folder },
  });
  const closed = once(server, 'close');
  try {
    const [line] = await Promise.race([once(server.stdout, 'data'), closed]);
    if (!Buffer.isBuffer(line)) throw new Error(`gunwale run did not start: ${server.stderr.read()}`);
    const kubeconfig = String(line).trim();
    const command = (...args: string[]) => run([...GUNWALE, ...args, `--data=${join(kubeconfig, '..')}`]);
    await command('image', 'load', BUSYBOX_ARCHIVE);
    await serveChart(kubeconfig, ingressUrl);
    const first = { seconds: secondsSince(start), mebibytes: await mebibytes() };

    const further = performance.now();
    await command('cluster', 'create', 'second', '--nodes=1', '--ingress=public');
    const [text] = await Promise.all([
      command('cluster', 'kubeconfig', 'second'),
      command('image', 'load', BUSYBOX_ARCHIVE, '--cluster=second'),
    ]);
    writeFileSync(join(folder, 'second'), text, { mode: 0o600 });
    await serveChart(join(folder, 'second'), ingressUrl);
    return { ...first, furtherSeconds: secondsSince(further) };
  } finally {
    server.stdin.end();
    await closed;
  }
}

const [program] = buildSync({
  entryPoints: [join(import.meta.dirname, 'reference-node.ts')],
  bundle: true,
  platform: 'node',
  write: false,
  logLevel: 'error',
}).outputFiles;

/** The reference has no Ingress controller, so the request goes to the Service. */
async function reference(folder: string): Promise<Sample> {
  await using resources = new AsyncDisposableStack();
  const server = await startReference(folder, 'certificate', 1, 6443);
  resources.defer(server.stop);
  const start = performance.now() - server.startMs;
  const controllers = resources.adopt(new Processes(folder), (processes) => processes.stop());
  for (const name of ['kube-controller-manager', 'kube-scheduler'])
    controllers.start(join(BINARIES, name), [
      `--kubeconfig=${server.kubeconfig}`,
      '--leader-elect=false',
      '--secure-port=0',
      '--kube-api-qps=1000',
      '--kube-api-burst=2000',
    ]);

  const engine = new Engine('podman');
  const container = engine.spawn([
    'run',
    ...CONTAINER_FLAGS,
    '--name=reference',
    '--hostname=node',
    '--volume=/var',
    imageWith('1.34'),
  ]);
  const closed = once(container, 'close');
  resources.defer(async () => {
    container.stdin.destroy();
    await closed;
  });
  container.stderr.pipe(process.stderr, { end: false });
  const config = JSON.parse(readFileSync(server.kubeconfig, 'utf8'));
  config.clusters[0].cluster.server = RELAYED;
  config['current-context'] = config.contexts[0].name = 'node';
  container.stdin.write(`${program!.contents.length}\n`);
  container.stdin.write(program!.contents);
  container.stdin.write(`${JSON.stringify({ name: 'node', kubeconfig: JSON.stringify(config) })}\n`);
  serveRelay(container.stdout, container.stdin, { server: { host: '127.0.0.1', port: 6443 } });

  const kubectl = (...args: string[]) =>
    run([kubectlProgram(), `--kubeconfig=${server.kubeconfig}`, `--cache-dir=${folder}/cache`, ...args]);
  await retry('the node', () => kubectl('wait', '--for=create', '--for=condition=Ready', 'node/node'), PACE);
  await uploadThroughEngine(engine, ['reference'], { bytes: createReadStream(BUSYBOX_ARCHIVE), isGzip: false });
  await serveChart(server.kubeconfig, async (get) => {
    const node = await get('node', 'node', '-o', 'jsonpath={.status.addresses[0].address}');
    const service = await get('service', 'web', '-o', 'jsonpath={.spec.clusterIP}');
    await run(['ip', 'route', 'replace', service, 'via', node]);
    return `http://${service}/`;
  });
  return { seconds: secondsSince(start), mebibytes: await mebibytes() };
}

async function inFolder<T>(measure: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-bench-'));
  return measure(folder).finally(() => rmSync(folder, { recursive: true, force: true }));
}

const rows: number[][] = [];
for (let round = 0; round < ROUNDS; round++) {
  const [own, other] = [await inFolder(gunwale), await inFolder(reference)];
  const ratios = [own.seconds / other.seconds, own.mebibytes / other.mebibytes];
  rows.push([own.seconds, own.mebibytes, own.furtherSeconds, other.seconds, other.mebibytes, ...ratios]);
}
const COLUMNS = [
  'Gunwale s',
  'Gunwale MiB',
  'further cluster s',
  'reference s',
  'reference MiB',
  'time ratio',
  'memory ratio',
];
const named = (values: number[]) =>
  Object.fromEntries(COLUMNS.map((name, index) => [name, Number(values[index]!.toFixed(2))]));
console.table({ ...rows.map(named), median: named(COLUMNS.map((_, index) => median(rows.map((row) => row[index]!)))) });
