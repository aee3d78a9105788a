/** Both engines on cgroup v2, as root and rootless: a virtual machine is the node host of a server on this one. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed, test } from 'vitest';
import { shellWord } from '../../src/util/shell.ts';
import { guestCommand } from './guest.ts';
import { BUSYBOX_ARCHIVE } from './node-image.ts';
import { apply, podOf, policyOf, untilReady, Workplace } from './support.ts';

const CLAIM =
  '{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"},"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Mi"}}}}';
const POD = JSON.stringify({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'web', labels: { app: 'web' } },
  spec: {
    containers: [
      {
        name: 'web',
        image: 'busybox:1.37',
        command: ['sh', '-c', 'echo stored >/data/page; echo started; exec httpd -f -p 80 -h /data'],
        resources: { limits: { memory: '64Mi' } },
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      },
    ],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  },
});

const TO_DNS = {
  to: [{ namespaceSelector: {}, podSelector: { matchLabels: { 'k8s-app': 'kube-dns' } } }],
  ports: [{ port: 53, protocol: 'UDP' }],
};
const TO_WEB = { to: [{ podSelector: { matchLabels: { app: 'web' } } }] };

test.for([
  ['podman', 'rootless'],
  ['docker', 'rootless'],
  ['podman', 'root'],
  ['docker', 'root'],
] as const)(
  '%s (%s) runs a pod with a limit, a volume, DNS, a Service and NetworkPolicies',
  { timeout: 40 * 60_000 },
  async ([engine, account]) => {
    const place = new Workplace();
    await place.serve('gunwale start --replicas=1');
    // The operator's own clusters would go to the server's own host.
    await place.run(`export KUBECONFIG=.gunwale/operator.kubeconfig
    kubectl create clusterrole creator --verb=create --resource=clusters.tenancy.gunwale.dev
    kubectl create clusterrolebinding creator --clusterrole=creator --user=ann
    gunwale cluster kubeconfig system --user ann >ann
    gunwale node host-kubeconfig guest --owner ann >host`);
    const path = join(place.folder, 'host');
    const kubeconfig = JSON.parse(readFileSync(path, 'utf8'));
    // This node dials the server itself. The others use the relay.
    if (engine === 'podman' && account === 'root')
      Object.assign(kubeconfig.clusters[0].cluster, {
        server: 'https://10.0.2.2:6443/clusters/system',
        'tls-server-name': 'localhost',
      });
    writeFileSync(path, JSON.stringify(kubeconfig));
    const guest = place.start(`exec ${guestCommand(engine, account, path).map(shellWord).join(' ')}`);
    const screen = (): Promise<string> => guest.printed('');
    onTestFailed(async () => console.error((await screen()).replace(/^State: .*\n/gm, '')));
    await guest.printed(`with ${engine}.`);

    await place.run(
      'gunwale cluster create team --nodes 1 --kubeconfig ann --timeout 20m; gunwale cluster kubeconfig team >team',
    );
    // Under emulation, starting a program can stall the agent for longer than its tunnel waits.
    const load = () => place.run(`gunwale image load ${BUSYBOX_ARCHIVE} --cluster team`).then(() => 'loaded', String);
    await expect.poll(load, { interval: 10_000, timeout: 180_000 }).toBe('loaded');
    await place.run(`export KUBECONFIG=team
    for object in ${shellWord(CLAIM)} ${shellWord(POD)}; do echo "$object" | kubectl create -f -; done
    kubectl expose pod web --port 80
    kubectl wait --for=condition=Ready --timeout=10m pod/web`);
    const inTeam = (command: string) => place.run(`kubectl --kubeconfig team ${command}`).catch(String);
    await expect.poll(() => inTeam('exec web -- cat /sys/fs/cgroup/memory.max')).toBe(`${64 << 20}\n`);
    const { machineID, systemUUID } = JSON.parse(await inTeam('get node gunwale-1 -o json')).status.nodeInfo;
    expect(systemUUID.replaceAll('-', '')).toBe(machineID);
    await expect.poll(() => inTeam('logs web')).toBe('started\n');
    await expect.poll(() => inTeam('exec web -- wget -qO- http://web/page')).toBe('stored\n');

    const inCluster = (script: string) => place.run(`export KUBECONFIG=team; exec 2>&1; ${script}`);
    const visit = () => inTeam('exec client -- timeout 30 wget -qO- http://web.default.svc.cluster.local./page');
    await inCluster(apply(podOf('client', 'sleep 1d')) + untilReady('client'));
    await expect.poll(visit).toBe('stored\n');
    expect(await inCluster(apply(policyOf('only', 'web', {})))).not.toContain('Warning');
    await expect.poll(visit).toContain('exit code 143');
    await inCluster(apply(policyOf('only', 'client', { policyTypes: ['Egress'], egress: [TO_WEB] })));
    await expect.poll(visit).toContain('bad address');
    await inCluster(apply(policyOf('only', 'client', { policyTypes: ['Egress'], egress: [TO_WEB, TO_DNS] })));
    await expect.poll(visit).toBe('stored\n');

    const state = async () => (await screen()).match(/^State: [^\r\n]*/gm)?.at(-1);
    const settings = /Settings: ([^\r\n]*)/.exec(await screen())![1];
    await expect.poll(state).toBe(`State: 1 containers, 1 volumes, settings ${settings}`);
    await place.run('gunwale cluster delete team');
    await expect.poll(state).toBe(`State: 0 containers, 0 volumes, settings ${settings}`);
  },
);
