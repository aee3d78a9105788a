/** Container nodes of a local server through the operations on their clusters, and the ways in which a start fails. */

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { nodeImageName } from '../../src/cli/host/node-image.ts';
import { sees, visit } from '../console/browser.ts';
import { Job } from '../e2e/cli/simulated-runner.ts';
import { ACTION } from '../e2e/cli/workflows.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { BUSYBOX_ARCHIVE, imageWith, serveSources } from './node-image.ts';
import { podman } from './podman.ts';
import { cleanEngine, containers, PATH, scriptsOf, volumes, Workplace } from './support.ts';

const KEEPER = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: keeper}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "busybox:1.37", command: [sleep, 1d], volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`;

const leftovers = async (): Promise<string[]> => [...(await containers()), ...(await volumes())];

beforeEach(cleanEngine);

test("the README's real node takes over from its simulated ones", async () => {
  const [simulated, deploy, real, install] = scriptsOf('README.md').map((text) =>
    text.replace('npm start --', 'gunwale start'),
  );
  const place = new Workplace();
  const first = await place.serve(simulated!);
  await place.run(deploy!);
  await first.stop();
  await place.serve(real!);
  const output = await place.run(`gunwale image load ${BUSYBOX_ARCHIVE}\n${install}`);
  const { page, expectErrors } = await visit(`https://${/\S+\.ingress\.localhost/.exec(output)}:6443`);
  expectErrors(/favicon/);
  await sees(page, 'Hello');
  expect(await place.run('kubectl get nodes -o name')).toBe('node/gunwale-1\n');
  expect(await place.run("kubectl get storageclass standard -o 'jsonpath={.provisioner}'")).toBe(
    'gunwale.dev/local-path',
  );
});

test('a server without the flag hosts a cluster through suspension, cloning, scaling and deletion', async () => {
  const place = new Workplace();
  writeFileSync(join(place.folder, 'keeper.yaml'), KEEPER);
  await place.serve('gunwale start --port=0');
  const inCluster = (name: string, script: string) =>
    place.run(`gunwale cluster kubeconfig ${name} >${name}; export KUBECONFIG=${name}; ${script}`);
  const files = (name: string) => inCluster(name, 'kubectl exec keeper -- ls /data').catch(String);

  await place.run(
    `gunwale cluster create team --nodes 1; gzip <${BUSYBOX_ARCHIVE} | gunwale image load - --cluster team`,
  );
  await inCluster('team', 'kubectl apply -f keeper.yaml; kubectl wait --for=condition=Ready --timeout=3m pod/keeper');
  await inCluster('team', 'kubectl exec keeper -- touch /data/kept');

  await place.run('gunwale cluster suspend team');
  await expect.poll(containers).toEqual([]);
  await place.run('gunwale cluster resume team');
  await expect.poll(() => files('team')).toBe('kept\n');

  await place.run(`gunwale cluster create copy --from team; gunwale image load ${BUSYBOX_ARCHIVE} --cluster copy`);
  expect(await containers()).toEqual(['gunwale-copy-1', 'gunwale-team-1']);
  await expect.poll(() => files('copy')).toBe('');

  await inCluster('team', 'kubectl delete node gunwale-1');
  await expect.poll(() => inCluster('team', 'kubectl get nodes --no-headers')).toMatch(/^gunwale-1 +Ready/);

  await place.run(`gunwale cluster update team --nodes 2; gunwale snapshot save team two
    gunwale cluster update team --nodes 1; gunwale snapshot restore team two --yes; gunwale cluster delete copy`);
  await expect.poll(containers).toEqual(['gunwale-team-1']);
  expect(await inCluster('team', 'kubectl get nodes -o name')).toBe('node/gunwale-1\n');
  await place.run('gunwale cluster update team --ttl 1s --yes');
  await expect.poll(leftovers).toEqual([]);
});

test('a change of version restarts the node with the image of that release, and keeps its data', async () => {
  const next = nodeImageName('1.37');
  await podman('tag', imageWith('1.34'), next);
  onTestFinished(async () => void (await podman('untag', next, next)));
  const place = new Workplace();
  writeFileSync(join(place.folder, 'keeper.yaml'), KEEPER);
  await place.serve('gunwale start --port=0 --nodes 1');
  await place.run(`gunwale image load ${BUSYBOX_ARCHIVE}; kubectl apply -f keeper.yaml
    kubectl wait --for=condition=Ready --timeout=3m pod/keeper; kubectl exec keeper -- touch /data/kept`);

  await place.run('gunwale cluster update default --kubernetes-version 1.37');
  await expect.poll(() => podman('ps', '--format={{.Image}}')).toContain(next);
  await expect.poll(() => place.run('kubectl exec keeper -- ls /data').catch(String)).toBe('kept\n');
  expect(await containers()).toEqual(['gunwale-default-1']);
});

test('`image load` names what is wrong with its input', async () => {
  const place = new Workplace();
  const script = `exec 2>&1; echo text >text.tar; : >empty.tar; head -c 9000 ${BUSYBOX_ARCHIVE} | gzip | head -c 500 >cut.tgz
    for source in text.tar empty.tar cut.tgz absent.tar absent:1; do gunwale image load $source && echo LOADED; done
    gunwale cluster create bare; gunwale image load ${BUSYBOX_ARCHIVE} --cluster bare || true`;
  writeFileSync(join(place.folder, 'script.sh'), script);
  const output = await place.run('gunwale run --nodes 1 -- sh script.sh');
  expect(output.match(/^gunwale: .*|LOADED/gm)).toEqual([
    expect.stringContaining('text.tar was not loaded: containerd cannot import it'),
    expect.stringContaining('empty.tar was not loaded: it is empty'),
    expect.stringContaining('cut.tgz was not loaded: it is not valid gzip'),
    expect.stringContaining('There is no archive absent.tar'),
    expect.stringContaining('absent:1 was not loaded: podman cannot save it'),
    expect.stringContaining('The cluster has no container nodes'),
  ]);
  expect(await leftovers()).toEqual([]);
});

test('gunwale/testing gives a cluster and its clone a node each', async () => {
  const place = new Workplace();
  mkdirSync(join(place.folder, 'node_modules'));
  symlinkSync(CHECKOUT, join(place.folder, 'node_modules/gunwale'));
  const script = `import { execSync } from 'node:child_process';
    import { startCluster } from 'gunwale/testing';
    const cluster = await startCluster({ nodes: 1 });
    for (const { kubeconfig } of [cluster, await cluster.clone()])
      execSync('kubectl get nodes --no-headers --kubeconfig ' + kubeconfig, { stdio: 'inherit' });
    await cluster.stop();`;
  writeFileSync(join(place.folder, 'test.mjs'), script);
  expect((await place.run('node test.mjs')).match(/^gunwale-1 +Ready/gm)).toHaveLength(2);
  expect(await leftovers()).toEqual([]);
});

test("the action's local cluster has a node until the job ends", async () => {
  const job = new Job({ workspace: temporaryFolder(), env: { PATH } });
  await job.run({ uses: ACTION, with: { flags: '--nodes 1' } });
  expect(await job.run({ run: `gunwale image load ${BUSYBOX_ARCHIVE}; kubectl get nodes` })).toMatch(
    /^gunwale-1 +Ready/m,
  );
  expect(await job.finish()).toEqual([]);
  expect(await leftovers()).toEqual([]);
});

test('the first use builds the image, and a download that fails or differs gives one message', async () => {
  using sources = await serveSources('1.34');
  const name = imageWith('1.34');
  await podman('tag', name, 'localhost/kept');
  await podman('untag', 'localhost/kept', name);
  onTestFinished(
    async () => void (await podman('tag', 'localhost/kept', name).then(() => podman('untag', name, 'localhost/kept'))),
  );
  const start = (overrides?: Record<string, string>) =>
    new Workplace({ TEST_BUILD_ARGS: sources.args(overrides) }).start('gunwale run --nodes 2 -- kubectl get nodes')
      .ended;
  const remedy = 'Check the network and HTTPS_PROXY, or name a prebuilt image with --node-image';

  for (const [overrides, cause] of [
    [{ KUBERNETES_URL: 'http://127.0.0.1:1' }, 'Failed to connect'],
    [{ KUBERNETES_SHA512_AMD64: '0'.repeat(128) }, 'checksum of kubernetes-node-linux-amd64.tar.gz did NOT match'],
  ] as const) {
    const { code, stderr } = await start(overrides);
    expect([code, stderr.match(/^gunwale: .*/gm)]).toEqual([
      1,
      [expect.stringMatching(`could not be built: .*${cause}.*${remedy}`)],
    ]);
  }
  const { code, stdout, stderr } = await start();
  expect([code, stdout.match(/ Ready /g)?.length]).toEqual([0, 2]);
  expect(stderr.match(/^Building the node image/gm)).toHaveLength(1);
  expect(stderr).toContain('COPY');
  expect(await leftovers()).toEqual([]);
});

test('a node that does not become Ready gives one message, and a later start does not try again', async () => {
  const kubelet = '#!/bin/sh\necho no room for cgroups >&2\nexit 1\n';
  const Dockerfile = `FROM ${imageWith('1.34')}\nCOPY --chmod=755 kubelet /usr/local/bin/\n`;
  await podman('build', '--tag=localhost/broken', temporaryFolder({ kubelet, Dockerfile }));
  const place = new Workplace();
  const { code, stderr } = await place.start('gunwale start --port=0 --nodes 1 --node-image localhost/broken').ended;
  expect([code, stderr.match(/^gunwale: .*/gm)]).toEqual([
    1,
    [expect.stringMatching('node gunwale-1: kubelet keeps failing: no room for cgroups. See "Troubleshooting"')],
  ]);
  expect(await leftovers()).toEqual([]);
  await place.serve('gunwale start --port=0');
  expect(await place.run('gunwale cluster get default')).not.toContain('Nodes:');
});
