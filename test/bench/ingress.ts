// `npm run test:full -- bench-ingress`: an Ingress beside the reference's Service proxy, each to a pod on a real node.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { ingressUrls } from '../../src/machinery/meta/ingress.ts';
import { integer } from '../edge/flags.ts';
import { SERVER_URL } from '../node/network.ts';
import { eventually, run } from '../node/run.ts';
import { kubectlProgram, startTestbed, type Testbed } from '../node/testbed.ts';
import { deployFileServer } from '../node/workload.ts';

const { megabytes, rounds } = new Command('test/bench/ingress.ts')
  .option('--megabytes <N>', 'size of the file', integer(1, 2_000), 200)
  .option('--rounds <N>', 'measurements of each kind, of which the median counts', integer(1, 100), 5)
  .parse()
  .opts<{ megabytes: number; rounds: number }>();

const CLIENTS = [1, 4];
const FLAGS = {
  reference: [],
  edge: ['--ingress=public', '--ingress-domain=ingress.localhost'],
};

/** The arguments with which curl gets the file. */
async function targetIn(kind: keyof typeof FLAGS, { kubectl, server }: Testbed): Promise<string[]> {
  const pki = (name: string): string => join(server.data, 'pki', name);
  const trust = ['--cacert', pki('ca.crt')];
  const proxied = `${SERVER_URL}/api/v1/namespaces/default/services/files:8080/proxy/file`;
  if (kind === 'reference') return [...trust, '--cert', pki('admin.crt'), '--key', pki('admin.key'), proxied];
  await kubectl(['create', 'ingress', 'files', '--class=gunwale', '--default-backend=files:8080']);
  const read = async () =>
    ingressUrls(JSON.parse(await kubectl(['get', 'ingress', 'files', '-o', 'json'])))[0] ?? false;
  return [...trust, `${await eventually('the URL', read)}file`];
}

/** Of the whole machine, from /proc/stat. */
function busyMs(): number {
  const [user, nice, system, , , irq, softirq] = readFileSync('/proc/stat', 'utf8').split(/ +/).slice(1).map(Number);
  return 10 * (user! + nice! + system! + irq! + softirq!);
}

async function measure(kind: keyof typeof FLAGS) {
  await using testbed = await startTestbed({ server: kind, flags: FLAGS[kind] });
  const pod = await deployFileServer(testbed.kubectl, kubectlProgram());
  await testbed.kubectl(['exec', pod, '--', 'sh', '-c', `head -c ${megabytes * 1e6} /dev/urandom >/tmp/file`]);
  await testbed.kubectl(['expose', 'deployment/files', '--port=8080']);
  const target = await targetIn(kind, testbed);
  async function download(): Promise<void> {
    const size = await run(['curl', '-fsS', '--noproxy', '*', '-o', '/dev/null', '-w', '%{size_download}', ...target]);
    if (Number(size) !== megabytes * 1e6) throw new Error(`Received ${size} bytes.`);
  }
  await eventually('the file', download);
  const medians = [];
  for (const clients of CLIENTS) {
    const samples = [];
    while (samples.length < rounds) {
      const [started, busy, total] = [performance.now(), busyMs(), clients * megabytes];
      await Promise.all(Array.from({ length: clients }, download));
      samples.push({ speed: (1000 * total) / (performance.now() - started), cpuMs: (busyMs() - busy) / total });
    }
    medians.push(samples.sort((a, b) => a.speed - b.speed)[rounds >> 1]!);
  }
  return medians;
}

const reference = await measure('reference');
const rows = Object.entries({ reference, edge: await measure('edge') });
console.log('| Server | Downloads at once | MB/s | Ratio | CPU ms per MB, all processes |');
console.log('| --- | --- | --- | --- | --- |');
for (const [kind, medians] of rows)
  for (const [i, { speed, cpuMs }] of medians.entries()) {
    const cells = [kind, CLIENTS[i], speed.toFixed(0), (speed / reference[i]!.speed).toFixed(2), cpuMs.toFixed(1)];
    console.log(`| ${cells.join(' | ')} |`);
  }
