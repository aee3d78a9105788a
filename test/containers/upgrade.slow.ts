/** The real code of release 0.4.0 as a node host, as a server, and as the maker of a data folder, and its manual. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { shellWord } from '../../src/util/shell.ts';
import { startRig } from '../edge/rig/rig.ts';
import { keepWatching, switchObjects, versionsWith } from '../edge/rig/support/rolling.ts';
import { createCluster } from '../edge/rig/support/tenants.ts';
import { GUNWALE } from '../node/join.ts';
import { Visitor } from '../support/ingress.ts';
import { RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { BUSYBOX_ARCHIVE, RELEASED_IMAGE } from './node-image.ts';
import { podman } from './podman.ts';
import {
  apply,
  cleanEngine,
  hostPath,
  podOf,
  policyOf,
  scriptsOf,
  serviceOf,
  untilReady,
  volumes,
  Workplace,
  webServer,
} from './support.ts';

const RELEASED = [GUNWALE[0], join(releaseFolder(RELEASE_0_4_0), 'src/cli/gunwale.mjs')].map(shellWord).join(' ');
const START = 'start --port=0 --replicas=1';
const OLD_IMAGE = `--node-image=${RELEASED_IMAGE}`;

/** A web server behind a Service, which notes each of its starts in a provisioned volume. */
const APPLICATION =
  apply(
    {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    },
    podOf(
      'web',
      `echo start >>/data/log; sync; ${webServer('page')}`,
      { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
      { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    ),
    serviceOf('web', { type: 'LoadBalancer' }),
  ) + untilReady('web');

const untilServed = (place: Workplace, starts: number): Promise<void> =>
  expect
    .poll(() => place.run("kubectl exec web -- sh -c 'cat /data/log; wget -qO- http://web'").catch(String))
    .toBe(`${'start\n'.repeat(starts)}page\n`);

/** A local server of this `gunwale` command, with the cluster `team`. */
async function startServer(server: string): Promise<Workplace> {
  const place = new Workplace();
  await place.serve(`${server} ${START}`);
  await place.run(`KUBECONFIG= ${server} cluster create team`);
  return place;
}

/** Runs the application in the cluster `team` on a node of `host`. `server` and `host` are `gunwale` commands. */
async function runOnHost(place: Workplace, server: string, host: string, hostFlags = '') {
  const manage = (command: string) => place.run(`KUBECONFIG= ${server} ${command}`);
  await manage('node host-kubeconfig build --cluster team >host');
  const startHost = async (command: string, flags = '') => {
    const running = place.start(
      `exec ${command} node host --kubeconfig host --state-dir state --max-nodes 1 --memory 2Gi ${flags}`,
    );
    await running.printed('Ready');
    return running;
  };
  const running = await startHost(host, hostFlags);
  await manage('cluster update team --nodes 1');
  await manage('cluster kubeconfig team >team');
  await manage(`image load ${BUSYBOX_ARCHIVE} --cluster team`);
  place.env.KUBECONFIG = join(place.folder, 'team');
  expect(await place.run('kubectl get nodes --no-headers')).toMatch(/^gunwale-1 +Ready/);
  await place.run(APPLICATION);
  await untilServed(place, 1);
  return { running, startHost };
}

/** Leaves a data folder as 0.4.0 does, and returns the volume of its node. */
async function runReleased(place: Workplace): Promise<string> {
  const server = await place.serve(`${RELEASED} ${START} --nodes 1 ${OLD_IMAGE}`);
  await place.run(`${RELEASED} image load ${BUSYBOX_ARCHIVE}\n${APPLICATION}`);
  await untilServed(place, 1);
  await server.stop();
  return (await volumes())[0]!;
}

beforeEach(cleanEngine);

test('a host of 0.4.0 serves this release, and keeps its data when it is updated', async () => {
  const place = await startServer('gunwale');
  const { running, startHost } = await runOnHost(place, 'gunwale', RELEASED, OLD_IMAGE);
  expect(await place.run(`exec 2>&1; ${apply(policyOf('deny', 'other', {}))}`)).toContain('host or image is too old');
  await running.stop();
  await startHost('gunwale');
  await untilServed(place, 2);
  await expect.poll(() => place.run('kubectl events --for service/web')).toMatch(/NoLoadBalancer.*shared host/);
});

test('a host of this release serves 0.4.0, and says what the cluster lacks', async () => {
  const place = await startServer(RELEASED);
  const { running, startHost } = await runOnHost(place, RELEASED, 'gunwale');
  expect((await running.stop()).stderr).toContain('the server is of release 0.4.0');
  await startHost('gunwale');
  await untilServed(place, 2);
});

test('a host of 0.4.0 restarts no pod while each part of a deployment is upgraded and rolled back', async () => {
  const rig = await startRig({ versions: await versionsWith(RELEASE_0_4_0), isolates: 2, rtt: 2 });
  onTestFinished(() => rig.stop());
  const [place, team] = [
    new Workplace({ GUNWALE_KUBECONFIG: rig.operatorKubeconfig }),
    await createCluster(rig, 'team'),
  ];
  await runOnHost(place, RELEASED, RELEASED, OLD_IMAGE);

  // Requests alternate between the isolates.
  await rig.switchVersion('worker-1', 'current');
  const expectWatched = await keepWatching(team);
  for (const version of ['current', 'released'])
    for (const [index, objects] of [
      '^system($|/)',
      `^${team.uid}($|/main/1)`,
      `^${team.uid}/main/`,
      '/tunnel/',
    ].entries()) {
      await switchObjects(rig, new RegExp(objects), version);
      const name = `${version}-${index}`;
      await place.run(apply(podOf(name, 'sleep 3600')) + untilReady(name));
      await expectWatched();
      await untilServed(place, 1);
    }
});

test("the manual of 0.4.0 builds and serves that release's example", async () => {
  const place = new Workplace({}, releaseFolder(RELEASE_0_4_0));
  const [start, install] = scriptsOf('docs/containers.md', releaseFolder(RELEASE_0_4_0));
  await place.serve(start!);
  const url = (await place.run(install!)).trim().split('\n').at(-1)!;
  const visitor = new Visitor(readFileSync(join(place.folder, '.gunwale/pki/ca.crt'), 'utf8'));
  // That example also counts the report's requests.
  expect(await visitor.page(url)).toMatch(/^200 <h1>Visit number \d+/);
  await expect(place.run('kubectl create configmap empty')).rejects.toThrow('denied the request: it has no data');
});

test('a data folder of 0.4.0 keeps its data, also after a rollback and another upgrade, and then notices a removed volume', async () => {
  const place = new Workplace();
  const volume = await runReleased(place);
  // A rollback hides the files of a hostPath outside /var, and the next upgrade brings them back.
  const steps = [
    [`gunwale ${START}`, 'start\n'],
    [`${RELEASED} ${START} --nodes 1 ${OLD_IMAGE}`, 'start\n'],
    [`gunwale ${START}`, 'start\nstart\n'],
  ] as const;
  for (const [index, [command, log]] of steps.entries()) {
    const server = await place.serve(command);
    await untilServed(place, 2 + index);
    const pod = podOf('files', 'echo start >>/data/log; sleep 3600', ...hostPath('/mnt/data'));
    await place.run(apply(pod) + untilReady('files'));
    await expect.poll(() => place.run('kubectl exec files -- cat /data/log').catch(String)).toBe(log);
    await place.run('kubectl delete pod files');
    expect((await server.stop()).stderr).not.toContain(volume);
  }

  await podman('volume', 'rm', volume);
  expect(await place.start(`gunwale ${START} --nodes 1`).ended).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(`data is missing.*${volume}.*--node-volumes=empty`),
  });
});

test('the first start warns of a volume that was removed under 0.4.0', async () => {
  const place = new Workplace();
  const volume = await runReleased(place);
  await podman('volume', 'rm', volume);
  const server = await place.serve(`gunwale ${START}`);
  expect(await server.printed('')).toContain(`Warning: podman does not have the volume ${volume}`);
  expect(await place.run('kubectl get nodes --no-headers')).toMatch(/^gunwale-1 +Ready/);
});
