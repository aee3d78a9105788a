/** No start loses a node's volume in silence, and no host removes another's. */
import { cpSync, mkdirSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { HostIdentity } from '../../../../src/cli/host/identity.ts';
import type { VolumeChoice } from '../../../../src/local/flags/nodes.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { answers, engines, nodeOf, recordOf, runtimeOf } from './support.ts';

const ID = '0123456789ab';
const VOLUME = `gunwale-${ID}-uid-1`;
const HAS_VOLUME = answers('volume ls', VOLUME);

/** A data folder as 0.4.0 leaves it. */
function usedFolder() {
  const parent = realpathSync(temporaryFolder());
  const [folder, other] = [join(parent, 'first'), join(parent, 'other')];
  mkdirSync(folder);
  const inode = String(statSync(folder, { bigint: true }).ino);
  writeFileSync(join(folder, 'node-host.json'), JSON.stringify({ id: ID, folder, inode, engine: 'docker' }));
  const warnings: string[] = [];
  const open = async (path: string, choice?: VolumeChoice, engine?: 'podman') => {
    const identity = new HostIdentity(path, (line) => warnings.push(line), choice);
    await identity.engine(engine);
    return identity;
  };
  return { folder, other, warnings, open };
}

test('a host removes only its own volumes whose clusters are gone', async () => {
  const listed = [
    'gunwale-a-kept-uid-1',
    'gunwale-a-gone-uid-1',
    'gunwale-a-gone-uid-2',
    'gunwale-b-gone-uid-1',
    'other',
  ];
  const calls = engines({ docker: answers('volume ls', listed.join('\n')) });
  const record = recordOf(listed.slice(0, 2));
  await runtimeOf({ record }).removeVolumes(new Set(['kept-uid']));
  expect(calls('volume rm')).toEqual(['volume rm gunwale-a-gone-uid-1 gunwale-a-gone-uid-2']);
  expect(record.volumes).toEqual(['gunwale-a-kept-uid-1']);
});

test('a node whose volume is missing starts only when it is told to start empty', async () => {
  const { folder, open } = usedFolder();
  engines({ docker: HAS_VOLUME });
  await open(folder);
  const calls = engines({ docker: '' });
  await expect(runtimeOf({ record: await open(folder) }).run(nodeOf())).rejects.toThrow(
    new RegExp(`does not have the volume ${VOLUME}.*--node-volumes=empty`),
  );
  expect(calls('run')).toEqual([]);
  await expect(runtimeOf({ record: await open(folder, 'empty') }).run(nodeOf())).rejects.toThrow(
    'its container has ended: exit code 0',
  );
  expect(calls('run')).toEqual([expect.stringContaining(`--volume=${VOLUME}:/var`)]);
});

test("a node's volume is noted once it has been Ready", async () => {
  engines({ docker: '[ $1 != run ] || echo "The node is ready." >&2' });
  const record = recordOf();
  await expect(runtimeOf({ record }).run(nodeOf())).rejects.toThrow('its container has ended: The node is ready');
  expect(record.volumes).toEqual(['gunwale-a-uid-1']);
});

test('a renamed folder keeps its volumes', async () => {
  engines({ docker: HAS_VOLUME });
  const { folder, other, warnings, open } = usedFolder();
  renameSync(folder, other);
  expect([await open(other), warnings]).toMatchObject([{ id: ID, volumes: [VOLUME] }, []]);
});

test.for<[VolumeChoice, boolean]>([
  ['adopt', true],
  ['empty', false],
])('a folder from another file system waits for --node-volumes=%s', async ([choice, keeps]) => {
  engines({ docker: HAS_VOLUME });
  const { folder, other, open } = usedFolder();
  cpSync(folder, other, { recursive: true });
  rmSync(folder, { recursive: true });
  for (const _ of [1, 2]) await expect(open(other)).rejects.toThrow(new RegExp(`${VOLUME}.*=adopt.*=empty`));
  await open(other, choice);
  expect((await open(other)).id === ID).toBe(keeps);
});

test('a copy gets its own volumes, and can adopt those of its original only once that is gone', async () => {
  engines({ docker: HAS_VOLUME });
  const { folder, other, warnings, open } = usedFolder();
  await open(folder);
  cpSync(folder, other, { recursive: true });
  expect((await open(other)).id).not.toBe(ID);
  expect(warnings).toEqual([expect.stringMatching(`is a copy of.*--node-volumes=adopt, which takes ${VOLUME}`)]);
  await expect(open(other, 'adopt')).rejects.toThrow('still uses the volumes');
  rmSync(folder, { recursive: true });
  expect(await open(other, 'adopt')).toMatchObject({ id: ID, volumes: [VOLUME] });
});

test('another engine is used only when it is told to start empty', async () => {
  engines({ docker: HAS_VOLUME, podman: '' });
  const { folder, warnings, open } = usedFolder();
  await expect(open(folder, undefined, 'podman')).resolves.toBeDefined();
  expect(warnings).toEqual([expect.stringContaining('volumes stay in docker')]);

  const noted = usedFolder();
  await noted.open(noted.folder);
  await expect(noted.open(noted.folder, undefined, 'podman')).rejects.toThrow(`in the docker volumes ${VOLUME}`);
  expect((await noted.open(noted.folder, 'empty', 'podman')).volumes).toEqual([]);
});

test('the first start after 0.4.0 names the clusters without a volume', async () => {
  engines({ docker: HAS_VOLUME });
  const { folder, warnings } = usedFolder();
  const runtime = (choice?: VolumeChoice, path = folder) => {
    const record = new HostIdentity(path, (line) => warnings.push(line), choice);
    return runtimeOf({ record, findEngine: () => record.engine(undefined) });
  };
  const first = runtime();
  await first.removeVolumes(new Set(['uid', 'pruned']));
  await first.removeVolumes(new Set(['uid', 'pruned', 'new']));
  await runtime().removeVolumes(new Set(['uid', 'new']));
  await runtime('empty', usedFolder().folder).removeVolumes(new Set(['pruned']));
  expect(warnings).toEqual([expect.stringContaining(`docker does not have the volume gunwale-${ID}-pruned-1`)]);
});

test('a folder of 0.4.0 that has moved to an engine without its volumes says so, and can still adopt them', async () => {
  engines({ docker: '' });
  const { folder, other, warnings, open } = usedFolder();
  cpSync(folder, other, { recursive: true });
  rmSync(folder, { recursive: true });
  await open(other);
  expect(warnings).toEqual([expect.stringMatching(/has none of that folder's volumes.*--node-volumes=adopt/)]);
  engines({ docker: HAS_VOLUME });
  expect(await open(other, 'adopt')).toMatchObject({ id: ID, volumes: [VOLUME] });
});
