// `npm run test:full -- bench-ingress`: an Ingress beside the reference's Service proxy, each to a pod on a real node.
import { readdirSync, readFileSync } from 'node:fs';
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

/** The first match of a command line counts. The rig's own process is the model of Cloudflare's edge. */
const ROLES: Record<string, RegExp> = {
  workerd: /^\S*workerd /,
  agent: /gunwale\S* agent /,
  model: /test\/edge\//,
  'kube-apiserver': /^\S*kube-apiserver /,
  curl: /test\/bench\/ingress/,
};

/** Of this process's descendants. A parent's time includes that of its children that have ended, such as curl. */
function cpuMsByRole(): Record<string, number> {
  const all = readdirSync('/proc').flatMap((pid) => {
    try {
      const fields = readFileSync(`/proc/${Number(pid)}/stat`, 'utf8')
        .split(') ')
        .at(-1)!
        .split(' ')
        .map(Number);
      return {
        pid: Number(pid),
        parent: fields[1]!,
        ms: 10 * fields.slice(11, 15).reduce((sum, ticks) => sum + ticks),
      };
    } catch {
      // It is no process, or has ended.
      return [];
    }
  });
  const totals = Object.fromEntries(Object.keys(ROLES).map((role) => [role, 0]));
  const own = all.filter(({ pid }) => pid === process.pid);
  for (const { pid, ms } of own) {
    own.push(...all.filter(({ parent }) => parent === pid));
    const role = Object.keys(ROLES).find((name) => ROLES[name]!.test(commandOf(pid)));
    if (role !== undefined) totals[role]! += ms;
  }
  return totals;
}

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
  } catch {
    return '';
  }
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
      const before = cpuMsByRole();
      const [started, busy, total] = [performance.now(), busyMs(), clients * megabytes];
      await Promise.all(Array.from({ length: clients }, download));
      const [speed, cpuMs] = [(1000 * total) / (performance.now() - started), (busyMs() - busy) / total];
      const byRole = Object.entries(cpuMsByRole()).map(([role, ms]) => (ms - before[role]!) / total);
      samples.push({ speed, cpuMs, byRole });
    }
    medians.push(samples.sort((a, b) => a.speed - b.speed)[rounds >> 1]!);
  }
  return medians;
}

const reference = await measure('reference');
const rows = Object.entries({ reference, edge: await measure('edge') });
const titles = ['Server', 'Downloads at once', 'MB/s', 'Ratio', 'CPU ms per MB', ...Object.keys(ROLES), 'others'];
console.log(`| ${titles.join(' | ')} |\n|${' --- |'.repeat(titles.length)}`);
for (const [kind, medians] of rows)
  for (const [i, { speed, cpuMs, byRole }] of medians.entries()) {
    const times = [cpuMs, ...byRole, byRole.reduce((rest, ms) => rest - ms, cpuMs)].map((ms) => ms.toFixed(1));
    const cells = [kind, CLIENTS[i], speed.toFixed(0), (speed / reference[i]!.speed).toFixed(2), ...times];
    console.log(`| ${cells.join(' | ')} |`);
  }
