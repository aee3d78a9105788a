/**
 * `gunwale agent --systemd` on a test node. That has no systemd, so a script records the calls of systemctl, and the test
 * runs the installed units' commands: the agent's with its unit's capabilities and a read-only root.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectFile } from '../../../src/local/project.ts';
import { gunwale, outputOf } from '../../e2e/cli/run.ts';
import { BUSYBOX } from '../../node/images.ts';
import type { Machine } from '../../node/machine.ts';
import { ENVIRONMENT, KUBELETS } from '../../node/programs.ts';
import { eventually } from '../../node/run.ts';
import { RUNTIME } from '../../node/runtime.ts';
import { startTestbed, type Testbed } from '../../node/testbed.ts';

const UNITS = '/etc/systemd/system';
const SYSTEMCTL = `#!/bin/sh
[ "$1" != cat ] || exec cat "${UNITS}/$2"
echo "$*" >>/run/calls
`;
let bed: Testbed;
let machine: Machine;
let joinFlags: string[];

const shell = (script: string): Promise<string> => machine.run(['sh', '-ec', script]);
const takeCalls = async (): Promise<string[]> => (await shell('cat /run/calls; rm /run/calls')).trim().split('\n');
const setting = async (unit: string, name: string): Promise<string> =>
  (await shell(`sed -n 's/^${name}=//p' ${UNITS}/${unit}.service`)).trim();

function install(...flags: string[]): Promise<string> {
  const path = `PATH=/run/bin:${KUBELETS['1.34']}:${RUNTIME}/bin:${ENVIRONMENT.PATH}`;
  return machine.run([
    'env',
    path,
    process.execPath,
    projectFile('src/cli/gunwale.mjs'),
    'agent',
    '--systemd',
    ...flags,
  ]);
}

beforeAll(async () => {
  bed = await startTestbed({ server: 'local', join: 'none' });
  machine = bed.machines[0]!;
  await machine.write('/run/bin/systemctl', SYSTEMCTL);
  await shell('chmod +x /run/bin/systemctl');
  const line = await outputOf(gunwale(['node', 'token', 'default', '--data=data'], bed.folder));
  joinFlags = line.trim().split(' ').slice(2);
});

afterAll(() => bed?.[Symbol.asyncDispose]());

test('without systemd it fails before it uses the token', async () => {
  await expect(install(...joinFlags)).rejects.toThrow('does not run systemd');
  await shell('test ! -e /var/lib/gunwale');
});

test('--pod-network refuses another configuration before it uses the token', async () => {
  await shell('mkdir -p /run/systemd/system');
  await expect(install(...joinFlags, '--pod-network')).rejects.toThrow('mv /etc/cni/net.d/00-pods.conflist');
  await shell('test ! -e /var/lib/gunwale; test ! -e /run/calls');
});

test('it joins, and installs valid units without the token', async () => {
  await shell('rm /etc/cni/net.d/00-pods.conflist');
  await install(...joinFlags, '--pod-network');
  const both = 'gunwale-agent.service kubelet.service';
  expect(await takeCalls()).toEqual(['daemon-reload', `enable ${both}`, `restart ${both}`]);
  expect(await shell(`cd ${UNITS}; cat ${both}`)).not.toContain(joinFlags[joinFlags.indexOf('--token') + 1]);
  expect(await shell(`cd ${UNITS}; systemd-analyze verify ${both} 2>&1`)).toBe('');
});

test('a second run keeps the unit of the kubelet, and a failed one starts the agent again', async () => {
  await install();
  expect(await takeCalls()).toHaveLength(4);
  expect(await shell(`ls ${UNITS}/kubelet.service.d; systemd-analyze verify kubelet.service 2>&1`)).toBe(
    '50-gunwale.conf\n',
  );
  await expect(install('--token=unknown')).rejects.toThrow('The join token has expired');
  expect(await takeCalls()).toEqual(['stop gunwale-agent.service', 'start gunwale-agent.service']);
});

test('the commands of the units make a working node', async () => {
  const capabilities = (await setting('gunwale-agent', 'CapabilityBoundingSet')).toLowerCase().replaceAll('cap_', ',+');
  const writable = (await setting('gunwale-agent', 'ReadWritePaths')).replace(' -', ' ');
  const confined = `for path in ${writable}; do mount --bind $path $path; done
    mount -o remount,bind,ro /; mount -o remount,bind,ro /etc; mount -t tmpfs tmpfs /run; export TMPDIR=/run
    exec setpriv --no-new-privs --bounding-set=-all${capabilities.replaceAll(' ', '')} ${await setting('gunwale-agent', 'ExecStart')}`;
  const agent = machine.start('agent', ['unshare', '--mount', 'sh', '-ec', confined]);
  await eventually('the agent', () => /^Ready|^gunwale:|rror/m.test(agent.output()));
  expect(agent.output()).toMatch(/^Ready/m);
  machine.start('kubelet', ['sh', '-c', `exec ${await setting('kubelet', 'ExecStart')}`]);
  await bed.kubectl(['run', 'hello', `--image=${BUSYBOX}`, '--', 'sh', '-c', 'echo hello; sleep 1d']);
  await bed.kubectl(['wait', '--for=condition=Ready', '--timeout=4m', 'pod/hello']);
  expect(await bed.kubectl(['logs', 'hello'])).toBe('hello\n');
});
