/** A real `kubeadm join`, with no kube-controller-manager. KUBEADM_VERSION chooses kubeadm and the kubelet. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { gunwale, outputOf } from '../../e2e/cli/run.ts';
import { BUSYBOX } from '../../node/images.ts';
import type { Machine } from '../../node/machine.ts';
import { KUBELETS, type KubeletVersion } from '../../node/programs.ts';
import { eventually } from '../../node/run.ts';
import { startTestbed, type Testbed } from '../../node/testbed.ts';
import { KUBEADM } from './programs.ts';

const version = (process.env.KUBEADM_VERSION ?? '1.34') as KubeletVersion;
const kubeadm = join(version === '1.36' ? KUBEADM : KUBELETS[version], 'kubeadm');
let bed: Testbed;

beforeAll(async () => {
  bed = await startTestbed({ server: 'local', join: 'none', nodes: 2 });
});

afterAll(() => bed?.[Symbol.asyncDispose]());

/** A test node has no systemd, so this starts the kubelet as kubeadm's unit would. */
async function joinWith(machine: Machine, line: string): Promise<void> {
  await machine.run(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
  const path = `PATH=${KUBELETS[version]}:$PATH`;
  const args = [...line.trim().split(' ').slice(1), '--ignore-preflight-errors=SystemVerification,Swap'];
  const joining = machine.run(['sh', '-c', `${path} "$@" 2>&1 || true`, 'sh', kubeadm, ...args]);
  const configured = eventually('the files of kubeadm', () =>
    existsSync(join(machine.folder, 'lib/kubelet/kubeadm-flags.env')),
  );
  await Promise.race([configured, joining]);
  machine.start('kubelet', [
    join(KUBELETS[version], 'kubelet'),
    '--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf',
    '--kubeconfig=/etc/kubernetes/kubelet.conf',
    '--config=/var/lib/kubelet/config.yaml',
    '--config-dir=/etc/kubernetes/kubelet.conf.d',
  ]);
  expect(await joining).toContain('This node has joined the cluster');
}

async function expectWorkingNode({ name }: Machine): Promise<void> {
  const { kubectl } = bed;
  await eventually('a Ready node', () => kubectl(['wait', '--for=condition=Ready', `node/${name}`]));
  const overrides = JSON.stringify({ spec: { nodeName: name } });
  const command = ['sh', '-c', 'echo started; sleep 1d'];
  await kubectl(['run', name, `--image=${BUSYBOX}`, `--overrides=${overrides}`, '--', ...command]);
  await kubectl(['wait', '--for=condition=Ready', '--timeout=4m', `pod/${name}`]);
  expect(await kubectl(['logs', name])).toBe('started\n');
  expect(await kubectl(['exec', name, '--', 'cat', '/etc/resolv.conf'])).toContain('nameserver 10.0.0.10\n');
}

test('a node joins with the printed command', async () => {
  const machine = bed.machines[0]!;
  await joinWith(
    machine,
    await outputOf(gunwale(['node', 'token', 'default', '--kubeadm', '--data=data'], bed.folder)),
  );
  await expectWorkingNode(machine);
});

test('another joins with a token from "kubeadm token create"', async () => {
  const [first, second] = bed.machines as [Machine, Machine];
  const admin = (await bed.kubectl(['config', 'view', '--raw'])).replace('127.0.0.1', '192.0.2.1');
  await first.write('/run/admin.conf', admin);
  const create = ['token', 'create', '--kubeconfig=/run/admin.conf', '--print-join-command'];
  await joinWith(second, await first.run([kubeadm, ...create]));
  await expectWorkingNode(second);
});
