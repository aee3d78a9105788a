/** Other projects' programs as clients of a cluster with a real node. TESTBED_SERVER chooses the server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { BUSYBOX } from '../../node/images.ts';
import { eventually, run } from '../../node/run.ts';
import { startTestbed, type Testbed, type TestbedOptions } from '../../node/testbed.ts';
import { CLOUD_PROVIDER, K9S, METRICS_SERVER } from './programs.ts';

const server = (process.env.TESTBED_SERVER ?? 'local') as TestbedOptions['server'];
let bed: Testbed;

const kubectl = (line: string, ...more: string[]): Promise<string> => bed.kubectl([...line.split(' '), ...more]);
const get = async (what: string) => JSON.parse(await kubectl(`get ${what} -o json`));

beforeAll(async () => {
  bed = await startTestbed({ server, images: [join(METRICS_SERVER, 'images.tar')] });
  await kubectl(`run talker --image=${BUSYBOX} --`, 'sh', '-c', 'echo hello from the pod; sleep 1d');
  await kubectl('wait --for=condition=Ready --timeout=4m pod/talker');
});

afterAll(() => bed?.[Symbol.asyncDispose]());

test('CoreDNS resolves Services that are created later, and the pods of headless ones', async () => {
  await kubectl('expose pod talker --name=plain --port=80');
  await kubectl('expose pod talker --name=headless --port=80 --cluster-ip=None');
  const addresses = {
    kubernetes: '10.0.0.1',
    plain: (await get('service plain')).spec.clusterIP,
    headless: (await get('pod talker')).status.podIP,
  };
  for (const [name, address] of Object.entries(addresses)) {
    const lookUp = () => kubectl(`exec talker -- nslookup -type=a ${name}.default.svc.cluster.local`);
    expect(await eventually(`the address of ${name}`, lookUp)).toContain(`Address: ${address}\n`);
  }
});

test('k9s lists pods and shows logs', async () => {
  const tmux = (...args: string[]) => run(['tmux', '-S', join(bed.folder, 'tmux'), '-f', '/dev/null', ...args]);
  const shown = (pattern: RegExp): Promise<string> =>
    eventually(`${pattern} in k9s`, async () => {
      const screen = await tmux('capture-pane', '-p');
      if (!pattern.test(screen)) throw new Error(screen);
      return screen;
    });
  const k9s = [join(K9S, 'bin/k9s'), `--kubeconfig=${bed.server.kubeconfig}`, '--namespace=default', '--splashless'];
  const environment = ['env', '-i', 'TERM=screen', `HOME=${bed.folder}`, `K9S_CONFIG_DIR=${bed.folder}`];
  writeFileSync(join(bed.folder, 'config.yaml'), 'k9s: {skipLatestRevCheck: true}\n');
  await tmux('new-session', '-d', '-x', '200', '-y', '50', ...environment, ...k9s);
  onTestFinished(async () => void (await tmux('kill-server')));
  expect(await shown(/talker.+1\/1 +Running/)).toContain('v1.36.8');
  await tmux('send-keys', 'l');
  expect(await shown(/hello from the pod/)).toContain('default/talker');
});

test('metrics-server, from its own manifests, serves kubectl top', async () => {
  await kubectl('apply -k', join(METRICS_SERVER, 'manifests'));
  // Kubelets sign their own serving certificates.
  const patch = [{ op: 'add', path: '/spec/template/spec/containers/0/args/-', value: '--kubelet-insecure-tls' }];
  await kubectl('patch -n kube-system deployment metrics-server --type=json -p', JSON.stringify(patch));
  await kubectl('wait --for=condition=Available --timeout=4m apiservice/v1beta1.metrics.k8s.io');
  const top = (line: string) => eventually(`kubectl top ${line}`, () => kubectl(`top ${line} --no-headers`));
  expect(await top('nodes')).toMatch(/^node-1 +\d+m +\d+% +[1-9]\d*Mi/);
  expect(await top('pods')).toMatch(/^talker +\d+m +\d+Mi/);
  await expect(kubectl('top nodes --as=nobody')).rejects.toThrow('forbidden');
});

test('a cloud-controller-manager initializes a node and provides a load balancer', async () => {
  const taint = { key: 'node.cloudprovider.kubernetes.io/uninitialized', value: 'true', effect: 'NoSchedule' };
  const node = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'instance' }, spec: { taints: [taint] } };
  await bed.kubectl(['create', '-f', '-'], JSON.stringify(node));
  await kubectl('expose pod talker --name=balanced --port=80 --type=LoadBalancer');
  const flags = [`--kubeconfig=${bed.server.kubeconfig}`, '--cloud-provider=test', '--secure-port=0'];
  const manager = spawn(join(CLOUD_PROVIDER, 'manager'), flags, { stdio: ['ignore', 'ignore', 'inherit'] });
  const ended = once(manager, 'exit');
  onTestFinished(async () => {
    manager.kill();
    await ended;
  });

  await kubectl('wait --timeout=2m node/instance --for=jsonpath={.status.addresses[0].address}=192.0.2.20');
  const { metadata, spec } = await get('node instance');
  expect(spec.providerID).toBe('test://instance');
  expect(spec.taints ?? []).not.toContainEqual(taint);
  expect(metadata.labels).toMatchObject({
    'node.kubernetes.io/instance-type': 'small',
    'topology.kubernetes.io/zone': 'north-1',
  });
  await kubectl('wait --timeout=2m service/balanced --for=jsonpath={.status.loadBalancer.ingress}');
  const service = await get('service balanced');
  expect(service.status.loadBalancer.ingress).toEqual([{ ip: '192.0.2.80', ipMode: 'VIP' }]);
  expect(service.metadata.finalizers).toEqual(['service.kubernetes.io/load-balancer-cleanup']);
  await kubectl('delete service balanced --timeout=2m');
});
