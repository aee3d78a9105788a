import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { AgentFlags } from '../../../../src/cli/agent/flags.ts';
import { checkPrerequisites } from '../../../../src/cli/agent/prerequisites.ts';
import { writeState } from '../../../../src/cli/agent/state.ts';

const FORWARDING = 'proc/sys/net/ipv4/ip_forward';
const PLUGINS = ['ptp', 'host-local', 'portmap', 'loopback'];
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'gunwale-host-'));
  put(FORWARDING, '0\n');
});
afterEach(() => rmSync(root, { recursive: true }));

function put(path: string, text = ''): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o755 });
}

/** `config`: what containerd dumps. */
function installAll(config: string): void {
  put(FORWARDING, '1\n');
  put('bin/containerd', `#!/bin/sh\ncat <<'END'\n${config}\nEND\n`);
  for (const name of ['kubelet', 'ip', 'iptables']) put(`bin/${name}`);
  for (const name of PLUGINS) put(`usr/lib/cni/${name}`);
}

function check(flags: Partial<AgentFlags>, isRoot = true): { fails: boolean; output: string; fixes: string[] } {
  let [output, fails] = ['', false];
  const write = vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    output += text;
    return true;
  });
  try {
    checkPrerequisites({ stateDir: root, ...flags }, { root, path: join(root, 'bin'), isRoot });
  } catch (error) {
    expect((error as Error).message).toContain('nothing was changed');
    fails = true;
  } finally {
    write.mockRestore();
  }
  return { fails, output, fixes: output.match(/(?<=^ {2}).*/gm) ?? [] };
}

test('--pod-network fails on a bare machine, with every fix', () => {
  expect(check({ podNetwork: true })).toMatchObject({
    fails: true,
    fixes: [
      'apt-get install -y containerd',
      expect.stringMatching(/^curl -fLo \/usr\/local\/bin\/kubelet https:\/\/dl\.k8s\.io\/release\/v1\.\d+\.\d+\//),
      expect.stringContaining('net.ipv4.ip_forward = 1'),
      'apt-get install -y iproute2',
      'apt-get install -y containernetworking-plugins',
      'apt-get install -y iptables',
    ],
  });
});

test('the plain agent only warns, and --systemd needs only the kubelet', () => {
  const { fails, output } = check({});
  expect([fails, output.match(/^Warning: /gm)!.length]).toEqual([false, 4]);
  expect(check({ systemd: true }).fails).toBe(true);
  put('bin/kubelet');
  expect(check({ systemd: true }).fails).toBe(false);
});

test('a pod network from an earlier run is checked, but does not stop a restart', () => {
  const credential = { token: '', issuedAt: '', expiresAt: '' };
  const server = { server: '', authority: '', serverName: '' };
  const nodeCA = { cert: '', key: '' };
  writeState(root, { version: 1, ...server, node: 'a', joinedWith: '', credential, nodeCA, podNetwork: true });
  expect(check({})).toMatchObject({ fails: false, output: expect.stringContaining('no iptables') });
  expect(check({ podNetwork: false }).output).not.toContain('iptables');
});

test('a socket shows a runtime that is not on PATH', () => {
  put('run/crio/crio.sock');
  expect(check({}).output).not.toContain('runtime');
});

test.each([
  ['  bin_dir = "/usr/lib/cni"\n  conf_dir = "/etc/cni/net.d"', []],
  ["  bin_dir = ''\n  bin_dirs = ['/opt/cni/bin', '/usr/lib/cni']", []],
  [
    '  bin_dir = "/opt/cni/bin"',
    [`mkdir -p /opt/cni/bin && ln -sf ${PLUGINS.map((name) => `/usr/lib/cni/${name}`).join(' ')} /opt/cni/bin`],
  ],
  ['disabled_plugins = ["cri"]', [expect.stringContaining("sed -i '/^disabled_plugins/d'")]],
  ['  conf_dir = "/srv/cni"', [expect.stringContaining('conf_dir = "/etc/cni/net.d"')]],
])('containerd with %j', (config, fixes) => {
  installAll(config);
  expect(check({ podNetwork: true })).toMatchObject({ fails: fixes.length > 0, fixes });
});

test('--pod-network needs root, and no other configuration', () => {
  installAll('');
  expect(check({ podNetwork: true }, false)).toMatchObject({ fails: true, fixes: ['sudo -i'] });
  put('etc/cni/net.d/10-pods.conflist');
  expect(check({ podNetwork: true })).toMatchObject({
    fails: true,
    fixes: [expect.stringMatching(/^mv .*10-pods\.conflist\.off/)],
  });
  expect(check({}).output).toBe('');
});
