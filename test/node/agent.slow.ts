import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { CLUSTER_PATH } from '../../src/apiserver/tenants/management.ts';
import { Api } from '../e2e/api.ts';
import { BUSYBOX } from './images.ts';
import { agentArguments, GUNWALE, startAgent, startKubeletOfAgent } from './join.ts';
import type { Daemon } from './machine.ts';
import { eventually, run } from './run.ts';
import { kubectlProgram, startTestbed, type Testbed } from './testbed.ts';
import { deployFileServer } from './workload.ts';

const CONFLIST = '/etc/cni/net.d/zz-gunwale.conflist';
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

describe('a node that accepts no connection, joined to the edge rig by its agent', () => {
  let testbed: Testbed;
  let pod: string;
  const exec = (...command: string[]): Promise<string> => testbed.kubectl(['exec', pod, '--', ...command]);
  const whoAmI = (): Promise<string> => exec('kubectl', 'auth', 'whoami', '-o', 'jsonpath={.status.userInfo.username}');
  const running = async (): Promise<string[]> => {
    const tasks = await testbed.machines[0]!.run(['ctr', '--namespace', 'k8s.io', 'tasks', 'list']);
    return [...tasks.matchAll(/^(\w+) +(\d+) +RUNNING/gm)].map(([, id, pid]) => `${id} ${pid}`).sort();
  };

  beforeAll(async () => {
    testbed = await startTestbed({ server: 'edge' });
    pod = await deployFileServer(testbed.kubectl, kubectlProgram());
  });
  beforeEach(() => onTestFailed(() => console.error(testbed.agents[0]!.output())));
  afterAll(() => testbed?.[Symbol.asyncDispose]());

  test('cannot be reached from the server', async () => {
    const { address } = testbed.machines[0]!;
    await expect(fetch(`http://${address}:10256/healthz`, { signal: AbortSignal.timeout(1000) })).rejects.toThrow(
      /timeout/,
    );
    const podAddress = await testbed.kubectl(['get', 'pod', pod, '-o', 'jsonpath={.status.podIP}']);
    await expect(run(['ip', 'route', 'get', podAddress])).rejects.toThrow(/Network is unreachable/);
  });

  test("has a pod network that the agent wrote from the node's range", async () => {
    expect(await testbed.machines[0]!.run(['find', '/etc/cni/net.d', '-type', 'f'])).toBe(`${CONFLIST}\n`);
    expect(await testbed.kubectl(['get', 'pod', pod, '-o', 'jsonpath={.status.podIP}'])).toMatch(/^10\.244\.0\./);
    expect(testbed.agents[0]!.output()).toContain(`Wrote ${CONFLIST} for 10.244.0.0/24.`);
    expect(testbed.agents[0]!.output()).not.toContain('Warning');
  });

  test('logs', async () => {
    expect(await testbed.kubectl(['logs', pod])).toBe(`started in ${pod}\n`);
  });

  test('exec passes on input, its end and the exit code', async () => {
    expect(await testbed.kubectl(['exec', '-i', pod, '--', 'wc', '-c'], 'hello')).toBe('5\n');
    await expect(exec('sh', '-c', 'exit 7')).rejects.toMatchObject({ code: 7 });
  });

  test('cp in both directions', async () => {
    const bytes = randomBytes(20_000_000);
    const [sent, received] = [join(testbed.folder, 'sent'), join(testbed.folder, 'received')];
    writeFileSync(sent, bytes);
    await testbed.kubectl(['cp', sent, `${pod}:/tmp/copy`]);
    expect(await exec('sha256sum', '/tmp/copy')).toBe(`${sha256(bytes)}  /tmp/copy\n`);
    await testbed.kubectl(['cp', `${pod}:/tmp/copy`, received]);
    expect(sha256(readFileSync(received))).toBe(sha256(bytes));
  });

  test('port-forward', async () => {
    await exec('sh', '-c', 'echo forwarded >/tmp/page');
    const args = [`--kubeconfig=${testbed.server.kubeconfig}`, 'port-forward', pod, '8080'];
    const forward = spawn(kubectlProgram(), args, { stdio: ['ignore', 'ignore', 'inherit'] });
    onTestFinished(() => void forward.kill());
    const response = await eventually('the forwarded port', () => fetch('http://127.0.0.1:8080/page'));
    expect(await response.text()).toBe('forwarded\n');
  });

  test('a pod calls the API through the kubernetes Service, which DNS knows', async () => {
    expect(await whoAmI()).toBe('system:serviceaccount:default:default');
    expect(await exec('nslookup', '-type=a', 'kubernetes.default.svc.cluster.local')).toContain('Address: 10.0.0.1\n');
  });

  test('the agent is back after a restart of the server, and no container has restarted', async () => {
    const before = await running();
    expect(before.length).toBeGreaterThanOrEqual(4);
    await testbed.server.process!.stop();
    await testbed.server.process!.start();
    expect(await eventually('the tunnel', whoAmI)).toBe('system:serviceaccount:default:default');
    // A new pod shows that the kubelet has caught up with the server.
    await testbed.kubectl(['scale', 'deployment/files', '--replicas=2']);
    await testbed.kubectl(['rollout', 'status', 'deployment/files', '--timeout=4m']);
    expect(await running()).toEqual(expect.arrayContaining(before));
  });

  test('pods keep running through an upgrade and a rollback', async () => {
    const before = await running();
    const operator = new Api(join(testbed.server.data, 'operator.kubeconfig'));
    for (const [kubernetesVersion, replicas] of [
      ['1.37', 3],
      ['1.36', 4],
    ]) {
      const { code } = await operator.send('PUT', CLUSTER_PATH, { body: { settings: { kubernetesVersion } } });
      expect(code).toBe(200);
      await testbed.kubectl(['scale', 'deployment/files', `--replicas=${replicas}`]);
      await testbed.kubectl(['rollout', 'status', 'deployment/files', '--timeout=4m']);
      // From the pod, through the agent, with the token that it had before.
      expect(await exec('kubectl', 'get', '--raw', '/version')).toContain(`"v${kubernetesVersion}.`);
      expect(await running()).toEqual(expect.arrayContaining(before));
    }
  });
});

describe('two nodes with --pod-network in a created cluster that has its own isolate', () => {
  let testbed: Testbed;
  const field = (object: string, path: string): Promise<string> =>
    testbed.kubectl(['get', object, '-o', `jsonpath={${path}}`]);

  /** Returns the address of a pod that serves its name. */
  async function runPod(name: string, nodeName: string): Promise<string> {
    const overrides = `--overrides=${JSON.stringify({ spec: { nodeName } })}`;
    const serve = ['sh', '-c', 'hostname >/tmp/name; exec httpd -f -p 8080 -h /tmp'];
    await testbed.kubectl(['run', name, `--image=${BUSYBOX}`, overrides, '--', ...serve]);
    await testbed.kubectl(['wait', '--for=condition=Ready', '--timeout=4m', `pod/${name}`]);
    return field(`pod/${name}`, '.status.podIP');
  }

  async function stop(daemon: Daemon): Promise<void> {
    const pid = daemon.pid();
    process.kill(pid);
    await eventually('the end of a daemon', () => !existsSync(`/proc/${pid}`));
  }

  beforeAll(async () => {
    const cluster = { name: 'team', flags: ['--cluster-cidr=10.99.0.0/16'] };
    testbed = await startTestbed({ server: 'edge', nodes: 2, cluster, env: { EDGE_ISOLATE_CLUSTERS: '1' } });
  });
  beforeEach(() => onTestFailed(() => console.error(testbed.agents.map((agent) => agent.output()).join('\n'))));
  afterAll(() => testbed?.[Symbol.asyncDispose]());

  test('pods reach those of the other node once the ranges are routed, of which `node token` warns', async () => {
    const [first, second] = await Promise.all([runPod('first', 'node-1'), runPod('second', 'node-2')]);
    expect(`${first} ${second}`).toMatch(/^10\.99\.0\.\d+ 10\.99\.1\.\d+$/);
    expect(await testbed.kubectl(['exec', 'first', '--', 'wget', '-qO-', `${second}:8080/name`])).toBe('second\n');
    const operator = `--kubeconfig=${testbed.server.data}/operator.kubeconfig`;
    const printed = (cluster: string): Promise<string> =>
      run(['sh', '-c', '"$@" 2>&1', 'sh', ...GUNWALE, 'node', 'token', cluster, '--pod-network', operator]);
    expect(await printed('team')).toContain('Warning: team has other nodes');
    expect(await printed('default')).not.toContain('has other nodes');
  });

  test('a machine that lacks a prerequisite is told the fix, and keeps its token', async () => {
    const args = await agentArguments(testbed.server, 'team');
    const third = [...args, '--node-name=third', '--state-dir=/var/lib/third', '--listen=127.0.0.1:0'];
    const machine = testbed.machines[0]!;
    await expect(machine.run(['env', 'PATH=/run/none', ...GUNWALE, ...third])).rejects.toThrow(
      /no kubelet on PATH:\n {2}curl .*no iptables on PATH:\n {2}apt-get install -y iptables/s,
    );
    await machine.run(['test', '!', '-e', '/var/lib/third']);
    const agent = await startAgent(machine, third);
    expect(agent.output()).toContain('as node third');
    await stop(agent);
  });

  test('an agent that restarted without the flag follows the range of a node that registers again', async () => {
    const machine = testbed.machines[1]!;
    await Promise.all([stop(testbed.kubelets[1]!), stop(testbed.agents[1]!)]);
    await machine.run(['rm', CONFLIST]);
    await startAgent(machine, ['agent']);
    expect(await eventually('the file', () => machine.run(['cat', CONFLIST]))).toContain('10.99.1.0/24');

    await testbed.kubectl(['delete', 'node', 'node-2']);
    // Takes the range that has become free.
    const spec = { podCIDRs: ['10.99.1.0/24'] };
    const other = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'other' }, spec };
    await testbed.kubectl(['create', '-f', '-'], JSON.stringify(other));
    startKubeletOfAgent(machine);
    await eventually('the new range', async () => (await machine.run(['cat', CONFLIST])).includes('10.99.2.0/24'));
    expect(await runPod('moved', 'node-2')).toMatch(/^10\.99\.2\./);
  });
});
