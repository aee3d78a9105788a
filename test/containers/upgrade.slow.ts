/** The real code of release 0.4.0 as a node host, as a server, and as the maker of a data folder. */
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { shellWord } from '../../src/util/shell.ts';
import { GUNWALE } from '../node/join.ts';
import { RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { BUSYBOX_ARCHIVE, RELEASED_IMAGE } from './node-image.ts';
import { podman } from './podman.ts';
import {
  apply,
  cleanEngine,
  podOf,
  policyOf,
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

/** Runs the application in a cluster of `server` on a node of `host`. Both are `gunwale` commands. */
async function runOnHost(server: string, host: string, hostFlags = '') {
  const place = new Workplace();
  await place.serve(`${server} ${START}`);
  const manage = (command: string) => place.run(`KUBECONFIG= ${server} ${command}`);
  await manage('cluster create team');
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
  return { place, running, startHost };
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
  const { place, running, startHost } = await runOnHost('gunwale', RELEASED, OLD_IMAGE);
  expect(await place.run(`exec 2>&1; ${apply(policyOf('deny', 'other', {}))}`)).toContain('host or image is too old');
  await running.stop();
  await startHost('gunwale');
  await untilServed(place, 2);
  await expect.poll(() => place.run('kubectl events --for service/web')).toMatch(/NoLoadBalancer.*shared host/);
});

test('a host of this release serves 0.4.0, and says what the cluster lacks', async () => {
  const { place, running, startHost } = await runOnHost(RELEASED, 'gunwale');
  expect((await running.stop()).stderr).toContain('the server is of release 0.4.0');
  await startHost('gunwale');
  await untilServed(place, 2);
});

test('a data folder of 0.4.0 keeps its data, also after a rollback, and then notices a removed volume', async () => {
  const place = new Workplace();
  const volume = await runReleased(place);
  const commands = [`gunwale ${START}`, `${RELEASED} ${START} --nodes 1 ${OLD_IMAGE}`];
  for (const [index, command] of commands.entries()) {
    const server = await place.serve(command);
    await untilServed(place, 2 + index);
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
