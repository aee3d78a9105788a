/** What a container node offers its pods and its user, with the kubelet of the release under test. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { connect, type Server } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { amountOf } from '../../src/apiserver/tenants/limits.ts';
import { shellWord } from '../../src/util/shell.ts';
import { listen } from '../e2e/cli/run.ts';
import { CONTAINERD_VERSION } from '../node/runtime.ts';
import { RELEASE } from '../reference/release.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { issue } from '../support/tls.ts';
import { BUSYBOX_ARCHIVE, imageWith } from './node-image.ts';
import { podman } from './podman.ts';
import { registryOf } from './registry.ts';
import {
  apply,
  cleanEngine,
  hostPath,
  podOf,
  policyOf,
  serviceOf,
  untilReady,
  Workplace,
  webServer,
} from './support.ts';

const BARE = `gunwale start --port=0 --replicas=1 --kubernetes-version=${RELEASE}`;
const START = `${BARE} --node-image=${imageWith(RELEASE)}`;
const LOAD = `gunwale image load ${BUSYBOX_ARCHIVE}\n`;

const nodeContainer = async (): Promise<string> => (await podman('ps', '--quiet')).trim();

function open(server: Server): Promise<number> {
  onTestFinished(() => void server.close());
  return listen(server);
}

const pageAt = (address: string): Promise<string> =>
  fetch(`http://${address}`, { signal: AbortSignal.timeout(2_000), headers: { connection: 'close' } }).then(
    (response) => response.text(),
    (error) => error.cause?.code ?? error.name,
  );

beforeEach(cleanEngine);

test('pods get image volumes, user namespaces, CDI devices and the feature gates of their cluster', async () => {
  // The settings of a machine with a VPN.
  const place = new Workplace({ TEST_RUN_ARGS: '--sysctl=net.ipv4.conf.all.arp_ignore=2' });
  await place.serve(`${START} --nodes 1 --feature-gates=ContainerStopSignals=true`);
  expect(await place.run('kubectl get nodes -o wide')).toContain(`containerd://${CONTAINERD_VERSION}`);
  const plugin = readFileSync(join(import.meta.dirname, 'device-plugin.mjs'), 'utf8');
  await podman('exec', '--detach', await nodeContainer(), 'node', '--input-type=module', '--eval', plugin);
  const volumes = [{ name: 'data', image: { reference: 'busybox:1.37' } }];
  await place.run(
    LOAD +
      apply(
        podOf('volume', 'sleep 1d', { volumes }, { volumeMounts: [{ name: 'data', mountPath: '/data' }] }),
        podOf('users', webServer('mapped'), { hostUsers: false }),
        podOf('device', 'sleep 1d', {}, { resources: { limits: { 'example.com/widget': 1 } } }),
        podOf('signal', 'sleep 1d', { os: { name: 'linux' } }, { lifecycle: { stopSignal: 'SIGUSR1' } }),
        serviceOf('users'),
      ) +
      untilReady('--all'),
  );
  expect(await place.run('kubectl exec volume -- ls /data/bin')).toContain('busybox');
  expect(await place.run('kubectl exec users -- cat /proc/self/uid_map')).toMatch(/^ +0 +[1-9]\d+ +65536\n$/);
  expect(await place.run('kubectl exec device -- stat -c %t:%T /dev/widget')).toBe('1:5\n');
  expect(await place.run("kubectl get pod signal -o 'jsonpath={.status.containerStatuses[0].stopSignal}'")).toBe(
    'SIGUSR1',
  );
  await expect.poll(() => place.run('kubectl exec volume -- wget -qO- http://users').catch(String)).toBe('mapped\n');
});

test('a change of feature gates reaches the kubelet of a running cluster', async () => {
  const place = new Workplace();
  await place.serve(START);
  await place.run('gunwale cluster create team --nodes 1; gunwale cluster kubeconfig team >team');
  const configuration = () =>
    place.run('kubectl --kubeconfig team get --raw /api/v1/nodes/gunwale-1/proxy/configz').catch(String);
  expect(await configuration()).not.toContain('ContainerStopSignals');
  // An update without a change waits for the nodes.
  await place.run('gunwale cluster update team --feature-gates=ContainerStopSignals=true; gunwale cluster update team');
  expect(await configuration()).toContain('"ContainerStopSignals":true');
});

test("a node has the host's folders, registries, CA and proxy, also after a start without the flags", async () => {
  const registry = await registryOf(BUSYBOX_ARCHIVE, temporaryFolder());
  const pulled = new Set<string>();
  const logged =
    (name: string): RequestListener =>
    (request, response) => {
      pulled.add(`${name} ${/^.*(?=\/(?:manifests|blobs)\/)/.exec(request.url!)}`);
      registry(request, response);
    };
  const authority = await issue('CN=Company CA', { ca: true });
  const secure = await open(
    createSecureServer(await issue('CN=registry', { by: authority, names: ['registry.example'] }), logged('company')),
  );
  const proxy = await open(
    createServer().on('connect', (_, client) => {
      const upstream = connect(secure, '127.0.0.1').on('error', () => client.destroy());
      client.on('error', () => upstream.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
      client.pipe(upstream).pipe(client);
    }),
  );
  const [local, mirror] = [await open(createServer(logged('local'))), await open(createServer(logged('mirror')))];

  const place = new Workplace({ HTTPS_PROXY: `http://127.0.0.1:${proxy}` });
  mkdirSync(join(place.folder, 'my, code'));
  writeFileSync(join(place.folder, 'ca.pem'), authority.key + authority.cert);
  const flags = [
    "--node-mount='my, code:/src' --node-mount=ca.pem:/srv/ca.pem:ro --node-ca=ca.pem",
    `--node-registry=http://localhost:${local} --node-registry=docker.io=http://127.0.0.1:${mirror}/v2/cache`,
  ];
  // A mount point of an earlier start does not stand in the way.
  await (await place.serve(`${START} --nodes 1 --node-mount=ca.pem:/src`)).stop();
  await (await place.serve(`${START} --nodes 1 ${flags.join(' ')}`)).stop();
  const server = await place.serve(BARE);
  expect(await server.printed('')).toMatch(/^The nodes keep --node-image=.* --node-mount=.*my, code:\/src/m);
  expect(await podman('ps', '--format={{.Image}}')).toBe(`${imageWith(RELEASE)}\n`);

  const [source, atData] = hostPath('/src');
  await place.run(
    apply(
      podOf('mirrored', 'echo written >/data/file; sleep 1d', source, atData),
      podOf('local', 'sleep 1d', {}, { image: `localhost:${local}/busybox:1.37`, imagePullPolicy: 'Always' }),
      podOf('company', 'sleep 1d', {}, { image: 'registry.example/team/busybox:1.37', imagePullPolicy: 'Always' }),
    ) + untilReady('--all'),
  );
  expect([...pulled].sort()).toEqual([
    'company /v2/team/busybox',
    'local /v2/busybox',
    'mirror /v2/cache/library/busybox',
  ]);
  await expect.poll(() => place.run("cat 'my, code/file'").catch(String)).toBe('written\n');
  const inNode = async (script: string) => podman('exec', await nodeContainer(), 'sh', '-c', script);
  await expect(inNode('echo >>/srv/ca.pem')).rejects.toThrow('Read-only file system');
  expect(await inNode('cat /etc/ssl/certs/ca-certificates.crt')).not.toContain('PRIVATE KEY');
});

test('a read-only mount is read-only in pods that do not ask for that', async () => {
  const place = new Workplace();
  for (const folder of ['site/docs', 'site/uploads', 'uploads'])
    mkdirSync(join(place.folder, folder), { recursive: true });
  const uploads = '--node-mount=uploads:/srv/site/uploads';
  const server = await place.serve(`${START} --nodes 1 --node-mount=site:/srv/site:ro ${uploads}`);
  const volumes = ['/srv/site', '/srv/site/docs', '/srv', '/srv/site/uploads'].map((path, index) => ({
    name: `v${index}`,
    hostPath: { path },
  }));
  const volumeMounts = [
    ...volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
    { name: 'v0', mountPath: '/part', subPath: 'docs' },
    { name: 'v2', mountPath: '/through', subPath: 'site/docs' },
    { name: 'v0', mountPath: '/open', subPath: 'uploads' },
  ];
  await place.run(LOAD + apply(podOf('writer', 'sleep 1d', { volumes }, { volumeMounts })) + untilReady('writer'));
  const script =
    'for path in v0 v1 v2/site part through v3 v0/uploads open; do if touch /$path/file; then echo $path; fi; done';
  expect(await place.run(`kubectl exec writer -- sh -c ${shellWord(script)}`)).toBe('v3\nv0/uploads\nopen\n');

  // The records of the first start's containers name the script before runc.
  await server.stop();
  await place.serve(`${START} --node-mount=site:/srv/site ${uploads}`);
  await expect.poll(() => place.run('kubectl exec writer -- touch /v0/file /part/file').catch(String)).toBe('');
  await place.run('kubectl delete pod writer --grace-period=1 --timeout=1m');
});

test('LoadBalancer Services share a port on addresses of their own, and say what they do not get', async () => {
  const place = new Workplace();
  const blocker = createServer().listen(8080, '0.0.0.0');
  onTestFinished(() => void blocker.close());
  await place.serve(`${START} --nodes 2`);
  const type = 'LoadBalancer';
  const ports = [
    { name: 'web', port: 80 },
    { name: 'taken', port: 8080, targetPort: 80 },
    { name: 'dns', port: 53, protocol: 'UDP' },
  ];
  await place.run(
    LOAD +
      apply(
        podOf('one', webServer('one'), { nodeName: 'gunwale-1' }),
        podOf('two', webServer('two'), { nodeName: 'gunwale-2' }),
        serviceOf('one', { type, ports }),
        serviceOf('two', { type, externalTrafficPolicy: 'Local' }),
        serviceOf('foreign', { type, loadBalancerClass: 'example.com/other' }),
      ),
  );
  const get = (service: string, path: string) => place.run(`kubectl get service ${service} -o 'jsonpath={${path}}'`);
  const addressOf = (service: string) => get(service, '.status.loadBalancer.ingress[0].ip');
  for (const name of ['one', 'two']) {
    await expect.poll(() => addressOf(name)).toMatch(/^127\./);
    await expect.poll(async () => pageAt(await addressOf(name))).toBe(`${name}\n`);
  }
  const [address, nodePort] = [await addressOf('one'), await get('one', '.spec.ports[1].nodePort')];
  expect(await pageAt(`${address}:${nodePort}`)).toBe('one\n');
  await expect
    .poll(() => place.run('kubectl events --for service/one'))
    .toContain(
      `Port 8080 is at ${address}:${nodePort}, because that port is in use on the host. Only TCP is forwarded`,
    );
  expect(await get('foreign', '.status.loadBalancer')).toBe('{}');
  await place.run('kubectl delete service one');
  await expect.poll(() => pageAt(address)).toBe('ECONNREFUSED');
});

test("the workflow's checks pass on the tests' image", async () => {
  const mirror = await open(createServer(await registryOf(BUSYBOX_ARCHIVE, temporaryFolder())));
  const flags = `--kubernetes-version=${RELEASE} --node-image=${imageWith(RELEASE)} --node-registry=docker.io=http://127.0.0.1:${mirror}`;
  const script = shellWord(join(import.meta.dirname, 'smoke.sh'));
  expect(await new Workplace().run(`gunwale run --nodes 2 ${flags} -- bash ${script}`)).toContain('The nodes work.');
});

test('a node runs pods without overlays or /dev/kmsg, and on a network with small packets', async () => {
  const files = {
    mount: '#!/bin/sh\n[ "$2" != overlay ] && exec /usr/bin/mount "$@"\n',
    start: '#!/bin/sh\nip link set eth0 mtu 1300; rm /dev/kmsg; exec bash /usr/local/lib/gunwale/entrypoint.sh\n',
    Dockerfile: `FROM ${imageWith(RELEASE)}
      COPY --chmod=755 mount start /usr/local/bin/
      ENTRYPOINT ["catatonit", "--", "start"]\n`,
  };
  await podman('build', '--tag=localhost/unusual', temporaryFolder(files));
  const place = new Workplace();
  const server = await place.serve(`${BARE} --nodes 1 --node-image=localhost/unusual`);
  expect(await server.printed('')).toContain('has no overlays');
  await place.run(LOAD + apply(podOf('web', webServer('page'))) + untilReady('web'));
  const inNode = async (...command: string[]) => podman('exec', await nodeContainer(), ...command);
  expect(await inNode('findmnt', '--types=overlay', '--output=TARGET')).not.toContain('rootfs');
  expect(await inNode('iptables', '-t', 'mangle', '-S', 'FORWARD')).toContain('--clamp-mss-to-pmtu');
});

test("a node names the addresses that its cluster shares with the engine's network", async () => {
  // The first is the DNS address of a default cluster, here and around many CI jobs.
  const place = new Workplace({ TEST_RUN_ARGS: '--dns=10.0.0.10' });
  const server = await place.serve(`${START} --nodes 1 --cluster-cidr=10.88.0.0/16 --node-cidr-mask-size=16`);
  await server.printed("the engine's DNS server 10.0.0.10 is also the cluster's");
  await server.printed('the pod range 10.88.0.0/16 contains 10.88.');
  expect(await podman('exec', await nodeContainer(), 'cat', '/run/gunwale/agent/Corefile')).not.toContain('forward');
});

test('writing a NetworkPolicy warns where nothing enforces it', async () => {
  const Dockerfile = `FROM ${imageWith(RELEASE)}\nRUN ln -sf /bin/false /usr/sbin/nft\n`;
  await podman('build', '--tag=localhost/no-queues', temporaryFolder({ Dockerfile }));
  const place = new Workplace();
  await place.serve(`${BARE} --nodes 1 --node-image=localhost/no-queues`);
  expect(await place.run(`exec 2>&1; ${apply(policyOf('deny', 'web', {}))}`)).toContain(
    "Warning: this NetworkPolicy is not enforced, because the kernel of the nodes' engine lacks",
  );
  await expect.poll(() => place.run('kubectl events --for networkpolicy/deny')).toContain('NotEnforced');
});

test('a cluster with policies has DNS pods, and its load balancers do not connect as root', async () => {
  // The kernel here may lack queues. cgroup-v2.slow.ts tests the enforcement itself.
  const idle = '#!/bin/sh\nexec sleep 1d\n';
  const Dockerfile = `FROM ${imageWith(RELEASE)}
    RUN ln -sf /bin/true /usr/sbin/nft
    COPY --chmod=755 idle /usr/local/bin/kube-network-policies\n`;
  await podman('build', '--tag=localhost/idle-policies', temporaryFolder({ idle, Dockerfile }));
  const place = new Workplace();
  await place.serve(`${BARE} --nodes 1 --node-image=localhost/idle-policies`);
  const objects = [podOf('web', webServer('page')), serviceOf('web', { type: 'LoadBalancer' })];
  await place.run(LOAD + apply(...objects, policyOf('deny', 'web', { policyTypes: ['Egress'] })) + untilReady('web'));
  // A JSONPath filter would fail on an empty slice, whose `endpoints` are null.
  const ready = '{{range .items}}{{range .endpoints}}{{if .conditions.ready}}{{.targetRef.name}}{{end}}{{end}}{{end}}';
  const dnsPods = () => place.run(`kubectl -n kube-system get endpointslices -o 'go-template=${ready}'`);
  await expect.poll(dnsPods).toBe('coredns-gunwale-1');
  await expect.poll(() => place.run('kubectl exec web -- wget -qO- http://web').catch(String)).toBe('page\n');

  const address = await place.run("kubectl get service web -o 'jsonpath={.status.loadBalancer.ingress[0].ip}'");
  expect(await pageAt(address)).toBe('page\n');
  const held = connect(80, address);
  onTestFinished(() => void held.destroy());
  const sockets = async () => podman('exec', await nodeContainer(), 'ss', '--tcp', '--extended', '--processes');
  await expect.poll(sockets).toMatch(/"socat".* uid:65534/);

  await place.run('kubectl delete networkpolicy deny');
  await expect.poll(dnsPods).toBe('');
  await expect.poll(() => place.run('kubectl exec web -- wget -qO- http://web').catch(String)).toBe('page\n');
});

test.for([512, 800, 2048])('pods that fill the allocatable memory of %i MiB do not end the node', async (size) => {
  const place = new Workplace();
  await place.serve(`${BARE}`);
  await place.run(`export KUBECONFIG=.gunwale/operator.kubeconfig
    gunwale cluster create team --no-wait; gunwale node host-kubeconfig small --cluster team >host`);
  const host = place.start(
    `exec gunwale node host --kubeconfig host --state-dir state --max-nodes 1 --memory ${size}Mi --node-image ${imageWith(RELEASE)}`,
  );
  await host.printed('Ready');
  await place.run(`gunwale cluster update team --nodes 1; gunwale cluster kubeconfig team >team
    gunwale image load ${BUSYBOX_ARCHIVE} --cluster team`);
  place.env.KUBECONFIG = join(place.folder, 'team');
  const { status } = JSON.parse(await place.run('kubectl get node gunwale-1 -o json'));
  const allocatable = amountOf(status.allocatable.memory) / 2 ** 20;
  const count = Math.min(Number(status.allocatable.pods), Math.floor(allocatable / 16));
  const limit = Math.floor(allocatable / count);
  const pods = Array.from({ length: count }, (_, index) =>
    podOf(
      `full-${index}`,
      `head -c ${limit - 6}m /dev/zero >/dev/shm/filling; touch /tmp/full; exec sleep 1d`,
      {},
      { resources: { limits: { memory: `${limit}Mi` } } },
    ),
  );
  const before = await nodeContainer();
  await place.run(apply(...pods, serviceOf('web', { type: 'LoadBalancer' })) + untilReady('--all'));
  for (let index = 0; index < count; index++)
    await expect.poll(() => place.run(`kubectl exec full-${index} -- cat /tmp/full`).catch(String)).toBe('');
  expect(await place.run('kubectl get pods --no-headers')).toMatch(
    new RegExp(`^(full-\\d+ +1/1 +Running +0 .*\\n){${count}}$`),
  );
  expect([await nodeContainer(), await host.printed('')]).toEqual([before, expect.not.stringContaining('Warning')]);
  expect(await place.run('kubectl events --for service/web')).toMatch(/NoLoadBalancer.*shared host/);
});
