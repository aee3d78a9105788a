// `npm run bench:cp`: kubectl cp through the agent's tunnel on the edge rig, and directly through the reference.

import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { integer } from '../edge/flags.ts';
import { run } from '../node/run.ts';
import { kubectlProgram, startTestbed, type TestbedOptions } from '../node/testbed.ts';
import { deployFileServer } from '../node/workload.ts';
import { median } from '../support/median.ts';

const { megabytes, copies, kubelet } = new Command('npm run bench:cp --')
  .option('--megabytes <N>', 'size of the smaller file; the larger is ten times that', integer(1, 200), 50)
  .option('--copies <N>', 'copies of each file in each direction', integer(1, 100), 3)
  .option('--kubelet <VERSION>', '1.34, or 1.36 once the conformance suites have built it', '1.34')
  .parse()
  .opts<{ megabytes: number; copies: number } & Pick<TestbedOptions, 'kubelet'>>();

interface Measurement {
  megabytes: number;
  direction: string;
  megabytesPerSecond: number;
  /** MiB, by process. */
  peaks: Record<string, string>;
}

const proc = (pid: number | string, file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');
const peakMiB = (pid: number): string => (Number(/VmHWM:\s+(\d+)/.exec(proc(pid, 'status'))![1]) / 1024).toFixed(0);
const resetPeak = (pid: number): void => writeFileSync(`/proc/${pid}/clear_refs`, '5');

function workerdBelow(pid: number): number {
  const children = proc(pid, `task/${pid}/children`).trim().split(' ');
  return Number(children.find((child) => proc(child, 'comm') === 'workerd\n'));
}

async function medianSeconds(action: () => Promise<unknown>): Promise<number> {
  const seconds: number[] = [];
  while (seconds.length < copies) {
    const started = performance.now();
    await action();
    seconds.push((performance.now() - started) / 1000);
  }
  return median(seconds);
}

async function measure(server: TestbedOptions['server']): Promise<Measurement[]> {
  await using testbed = await startTestbed({ server, kubelet });
  const { kubectl, agents, folder } = testbed;
  const remote = `${await deployFileServer(kubectl, kubectlProgram())}:/tmp/file`;
  const pids = agents[0] ? { agent: agents[0].pid(), workerd: workerdBelow(testbed.server.process!.pid) } : {};
  const [sent, received] = [join(folder, 'sent'), join(folder, 'received')];
  const directions = { 'to the pod': [sent, remote], 'from the pod': [remote, received] };
  const measurements: Measurement[] = [];
  for (const size of [megabytes, megabytes * 10]) {
    writeFileSync(sent, randomBytes(size * 1e6));
    for (const [direction, paths] of Object.entries(directions)) {
      Object.values(pids).forEach(resetPeak);
      const seconds = await medianSeconds(() => kubectl(['cp', ...paths]));
      const peaks = Object.fromEntries(Object.entries(pids).map(([name, pid]) => [name, peakMiB(pid)]));
      measurements.push({ megabytes: size, direction, megabytesPerSecond: size / seconds, peaks });
    }
    await run(['cmp', sent, received]);
    rmSync(received);
  }
  return measurements;
}

const direct = await measure('reference');
const tunnel = await measure('edge');
console.log('| File | Direction | Reference | Tunnel | Ratio | Agent, peak | workerd, peak |');
console.log('| --- | --- | --- | --- | --- | --- | --- |');
for (const [index, { megabytes, direction, megabytesPerSecond, peaks }] of tunnel.entries()) {
  const reference = direct[index]!.megabytesPerSecond;
  const speeds = [reference, megabytesPerSecond].map((speed) => `${speed.toFixed(0)} MB/s`);
  const memory = Object.values(peaks).map((peak) => `${peak} MiB`);
  const cells = [`${megabytes} MB`, direction, ...speeds, (megabytesPerSecond / reference).toFixed(2), ...memory];
  console.log(`| ${cells.join(' | ')} |`);
}
