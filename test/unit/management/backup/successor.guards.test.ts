/** The directory entries of a deleted cluster that is restored from a backup. */
import { afterEach, expect, it, vi } from 'vitest';
import { beginRebuild } from '../../../../src/management/backup/begin.ts';
import type { SectionHead } from '../../../../src/management/backup/protocol.ts';
import { recreateCluster } from '../../../../src/management/backup/recreate.ts';
import { openSection } from '../../../../src/management/backup/save.ts';
import { CLUSTERS, manifest } from '../lifecycle/support.ts';
import { Site } from './support.ts';

const SUCCESSORS = '/gunwale/directory/successors/';

const site = await Site.deploy();
const { deployment } = site;

afterEach(() => vi.restoreAllMocks());

async function remove(name: string): Promise<void> {
  await site.must('DELETE', `${CLUSTERS}/${name}`);
  await site.settle();
}

/** Creates a cluster, deletes it, and creates its Cluster object again. */
async function recreate(name: string) {
  const object = await site.must('POST', CLUSTERS, manifest(name));
  await site.settle();
  const chunks = await openSection(deployment, (await deployment.find(name))!);
  const head: SectionHead = JSON.parse(String((await chunks.next()).value).split('\n')[0]!);
  await chunks.return();
  await remove(name);
  const { uid } = await recreateCluster(deployment, name, { head, object });
  const request = { id: 'backup', whole: false, revision: 1, head, successor: uid };
  return {
    uid,
    begin: () => beginRebuild(deployment, name, request, 'https://test'),
    /** Where the former uid leads. */
    successors: async (): Promise<string[]> =>
      Object.values(await site.records('system', SUCCESSORS + head.ref.uid)).map((value) => JSON.parse(value).uid),
  };
}

it('the former uid leads to the restored cluster', async () => {
  const { uid, begin, successors } = await recreate('restored');
  await begin();
  expect([await site.uidOf('restored'), await successors()]).toEqual([uid, [uid]]);
});

it('a restore that stalls until its cluster is deleted does not take the name from a later one', async () => {
  const { begin, successors } = await recreate('stalled');
  let later = '';
  vi.spyOn(deployment, 'publish').mockImplementationOnce(async (...given) => {
    await remove('stalled');
    await site.create('stalled');
    later = await site.uidOf('stalled');
    return deployment.publish(...given);
  });
  await expect(begin()).rejects.toThrow('another cluster of this name');
  expect([await site.uidOf('stalled'), await successors()]).toEqual([later, []]);
});

it('the former uid does not lead to a cluster that has lost its name meanwhile', async () => {
  const { begin, successors } = await recreate('overtaken');
  vi.spyOn(deployment, 'publish').mockImplementationOnce(async (...given) => {
    const isPublished = await deployment.publish(...given);
    await remove('overtaken');
    return isPublished;
  });
  await expect(begin()).rejects.toThrow('has been deleted');
  expect(await successors()).toEqual([]);
});
