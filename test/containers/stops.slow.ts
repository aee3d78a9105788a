/** What a stop and the next start do to running pods and their data. */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, test } from 'vitest';
import { SAME_SIGNAL_MS } from '../../src/local/process/signals.ts';
import { shellWord } from '../../src/util/shell.ts';
import { GUNWALE } from '../node/join.ts';
import { BUSYBOX_ARCHIVE, RELEASED_IMAGE } from './node-image.ts';
import { podman } from './podman.ts';
import {
  apply,
  cleanEngine,
  containers,
  hostPath,
  podOf,
  policyOf,
  untilReady,
  volumes,
  Workplace,
} from './support.ts';

const START = 'gunwale start --port=0 --replicas=1';
const LOAD = `gunwale image load ${BUSYBOX_ARCHIVE}\n`;
const [MNT, AT_DATA] = hostPath('/mnt/data');

/** Takes a second to save, as a database does. */
const saving = (line: string): string =>
  `trap 'sleep 1; echo ${line} >>/data/log; exit 0' TERM; touch /tmp/trapped; sleep 1d & wait`;
const TRAPPED = { readinessProbe: { exec: { command: ['cat', '/tmp/trapped'] }, periodSeconds: 1 } };

const database = (spec: object = {}): object =>
  podOf('db', saving('saved'), { ...MNT, terminationGracePeriodSeconds: 30, ...spec }, { ...AT_DATA, ...TRAPPED });

const logOf = (place: Workplace): Promise<string> =>
  place.run('kubectl exec db -c main -- cat /data/log').catch(String);

beforeEach(cleanEngine);

test('Ctrl-C runs hooks, signals containers before sidecars, and keeps hostPath files and unfinished work', async () => {
  const place = new Workplace();
  const server = await place.serve(`${START} --nodes 1`);
  const hook = { lifecycle: { preStop: { exec: { command: ['sh', '-c', 'echo hook >>/data/log'] } } } };
  const quit = { lifecycle: { preStop: { exec: { command: ['sh', '-c', 'touch /tmp/quit; sleep 5'] } } } };
  const sidecar = {
    name: 'sidecar',
    image: 'busybox:1.37',
    restartPolicy: 'Always',
    command: ['sh', '-c', saving('sidecar').replace('sleep 1;', '')],
    ...AT_DATA,
    ...TRAPPED,
  };
  const spec = { ...MNT, terminationGracePeriodSeconds: 30 };
  const others = ['/tmp/data', '/data', '/etc/app'].map((path, index) =>
    podOf(`other-${index}`, 'echo start >>/data/starts; sleep 1d', ...hostPath(path)),
  );
  await place.run(
    LOAD +
      apply(
        podOf('db', saving('saved'), { ...spec, initContainers: [sidecar] }, { ...AT_DATA, ...TRAPPED, ...hook }),
        podOf('job', "trap 'exit 0' TERM; sleep 1d & wait", { ...spec, restartPolicy: 'Never' }),
        podOf('hooked', 'until [ -e /tmp/quit ]; do sleep 0.1; done', { ...spec, restartPolicy: 'Never' }, quit),
        ...others,
      ) +
      untilReady('--all'),
  );
  const warnings = 'kubectl get events --field-selector reason=HostPathNotKept --no-headers';
  await expect.poll(() => place.run(warnings)).toMatch(/^.*pod\/other-2 .*\/etc\/app are lost.*\n$/);
  expect(await server.stop()).toMatchObject({ code: 0 });
  expect(await containers()).toEqual([]);

  // Without the flag, the start still waits for the node.
  await place.serve(START);
  const machine = (await podman('ps', '--format={{index .Labels "dev.gunwale.machine"}}')).trim();
  const status = "{.status.nodeInfo.machineID} {.status.conditions[?(@.type=='Ready')].status}";
  expect(await place.run(`kubectl get node gunwale-1 -o "jsonpath=${status}"`)).toBe(`${machine} True`);
  await expect.poll(() => logOf(place)).toBe('hook\nsaved\nsidecar\n');
  for (const pod of ['other-0', 'other-1'])
    await expect.poll(() => place.run(`kubectl exec ${pod} -- cat /data/starts`).catch(String)).toBe('start\nstart\n');
  for (const pod of ['job', 'hooked'])
    await expect.poll(() => place.run(`kubectl get pod ${pod} -o 'jsonpath={.status.phase}'`)).toBe('Failed');
});

test('a suspension and a killed host let pods save', async () => {
  const place = new Workplace();
  const server = await place.serve(START);
  await place.run(`gunwale cluster create team --nodes 1; gunwale cluster kubeconfig team >team`);
  place.env.KUBECONFIG = join(place.folder, 'team');
  const manage = (command: string) => place.run(`KUBECONFIG= gunwale ${command}`);
  await manage(`image load ${BUSYBOX_ARCHIVE} --cluster team`);
  await place.run(apply(database()) + untilReady('db'));

  await manage('cluster suspend team');
  await expect.poll(containers).toEqual([]);
  await manage('cluster resume team');
  await expect.poll(() => logOf(place)).toBe('saved\n');

  await expect.poll(() => place.run('kubectl exec db -- cat /tmp/trapped').catch(String)).toBe('');
  process.kill(-server.child.pid!, 'SIGKILL');
  await expect.poll(containers).toEqual([]);
  await place.serve(START);
  await manage('cluster kubeconfig team >team');
  await expect.poll(() => logOf(place)).toBe('saved\nsaved\n');
});

test('a stop says what it waits for, and a second Ctrl-C ends it', async () => {
  const place = new Workplace();
  mkdirSync(join(place.folder, 'shared'));
  const server = await place.serve(`${START} --nodes 1 --node-mount shared:/mnt/data`);
  const script =
    "trap 'echo signalled >/data/log; sleep 20; echo outlasted >/data/log' TERM; touch /tmp/trapped; sleep 1d & wait";
  const pod = podOf('slow', script, { ...MNT, terminationGracePeriodSeconds: 600 }, { ...AT_DATA, ...TRAPPED });
  await place.run(LOAD + apply(pod) + untilReady('slow'));
  void server.stop();
  await server.printed('Waiting up to 60 s for the pods to end');
  await sleep(SAME_SIGNAL_MS);
  expect(await server.stop()).toMatchObject({ code: 0 });
  expect(await containers()).toEqual([]);
  expect(readFileSync(join(place.folder, 'shared/log'), 'utf8')).toBe('signalled\n');
});

test('a start after a killed host says what it waits for, and Ctrl-C leaves the pods their time', async () => {
  const place = new Workplace();
  const server = await place.serve(`${START} --nodes 1`);
  await place.run(
    LOAD + apply(podOf('deaf', 'exec sleep 1d', { terminationGracePeriodSeconds: 60 })) + untilReady('deaf'),
  );
  process.kill(-server.child.pid!, 'SIGKILL');
  await server.ended;
  const next = place.start(`exec ${START}`);
  await next.printed('for the nodes of the last start to end');
  expect(await next.stop()).toMatchObject({ code: 0 });
  expect(await containers()).toEqual(['gunwale-default-1']);
});

test('pods save when only the launcher is killed', async () => {
  const place = new Workplace();
  mkdirSync(join(place.folder, 'shared'));
  const launcher = `import { fork } from 'node:child_process';
    fork(${JSON.stringify(GUNWALE[1])}, '${START} --nodes 1 --node-mount shared:/mnt/data'.split(' ').slice(1));`;
  writeFileSync(join(place.folder, 'launcher.mjs'), launcher);
  const server = await place.serve(`${shellWord(GUNWALE[0])} launcher.mjs`);
  await place.run(LOAD + apply(database()) + untilReady('db'));
  server.child.kill('SIGKILL');
  await server.ended;
  expect(readFileSync(join(place.folder, 'shared/log'), 'utf8')).toBe('saved\n');
});

test('a start names the volumes of a folder that has moved, and those that are missing', async () => {
  const place = new Workplace();
  const server = await place.serve(`${START} --nodes 1`);
  await place.run(LOAD + apply(database()) + untilReady('db'));
  await server.stop();
  const [volume] = await volumes();
  const failure = async (): Promise<string> => {
    const { code, stderr } = await place.start(`${START} --data moved --nodes 1`).ended;
    return `${code} ${stderr.match(/^gunwale: .*/m)}`;
  };

  cpSync(join(place.folder, '.gunwale'), join(place.folder, 'moved'), { recursive: true });
  rmSync(join(place.folder, '.gunwale'), { recursive: true });
  place.env.KUBECONFIG = join(place.folder, 'moved/kubeconfig');
  expect(await failure()).toMatch(new RegExp(`^1 .*${volume}.*--node-volumes=adopt.*--node-volumes=empty`));
  const adopted = await place.serve(`${START} --data moved --node-volumes=adopt`);
  await expect.poll(() => logOf(place)).toBe('saved\n');
  await adopted.stop();

  await podman('volume', 'rm', volume!);
  expect(await failure()).toMatch(new RegExp(`^1 .*data is missing.*${volume}.*--node-volumes=empty`));
  // Without the flag the API is served, and does not call the node Ready.
  const bare = await place.serve(`${START} --data moved`);
  expect(await bare.printed('')).toMatch(new RegExp(`starts without its nodes.*${volume}`));
  expect(await place.run('kubectl get nodes --no-headers')).toMatch(/^gunwale-1 +NotReady/);
  await bare.stop();
  expect(await volumes()).toEqual([]);

  await place.serve(`${START} --data moved --node-volumes=empty`);
  expect(await place.run('kubectl get nodes --no-headers')).toMatch(/^gunwale-1 +Ready/);
});

test("the last release's image still runs, and its volume passes to the new image and back", async () => {
  const place = new Workplace();
  const first = await place.serve(`${START} --nodes 1 --node-image ${RELEASED_IMAGE}`);
  const [inVar] = hostPath('/var/data');
  await place.run(LOAD + apply(database(inVar), podOf('lost', 'sleep 1d', MNT, AT_DATA)) + untilReady('--all'));
  await expect.poll(() => place.run('kubectl events --for pod/lost')).toContain('HostPathNotKept');
  expect(await place.run(`exec 2>&1; ${apply(policyOf('deny', 'web', {}))}`)).toContain('host or image is too old');
  await first.stop();

  for (const [image, log] of [
    ['', 'saved\n'],
    [RELEASED_IMAGE, 'saved\nsaved\n'],
  ]) {
    const server = await place.serve(`${START} --nodes 1 --node-image=${image}`);
    await expect.poll(() => place.run('kubectl exec db -- cat /tmp/trapped /data/log').catch(String)).toBe(log);
    await server.stop();
  }
});
