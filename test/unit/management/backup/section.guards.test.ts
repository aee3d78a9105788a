/** What a backup reads of a cluster, beside its objects. */
import { afterEach, expect, it, vi } from 'vitest';
import { CREDENTIALS_PREFIX } from '../../../../src/apiserver/policy/issued-credentials.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { Progress } from '../../../../src/management/backup/progress.ts';
import { clusterNames, openSection } from '../../../../src/management/backup/save.ts';
import { commitTo } from '../../../../src/management/snapshots/writer.ts';
import { REVISIONS_PER_MS } from '../../../../src/protocol/groups/recovery.ts';
import { putJson } from '../../../../src/protocol/storage/json-record.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { useTinyPages } from '../../../support/tiny-pages.ts';
import { bareCluster, entry, store } from '../bare-cluster.ts';

const NAMES = '/gunwale/directory/names/';

const deployment = await memoryDeployment();
const { system } = deployment;

afterEach(() => vi.restoreAllMocks());

const textOf = async (section: AsyncIterable<Buffer>): Promise<string> => (await Array.fromAsync(section)).join('');
const write = (tenant: Tenant, ...keys: string[]) => commitTo(tenant)(keys.map((key) => putJson(key, {})));

it('a section has every page of the bootstrap tokens, and the credentials', async () => {
  const cluster = await bareCluster(deployment);
  const token = (name: string) =>
    entry(`v1/secrets/${name}`, { type: 'bootstrap.kubernetes.io/token' }, { namespace: 'kube-system' });
  await store(cluster, token('first-token'), token('second-token'));
  await write(cluster.tenant, `${CREDENTIALS_PREFIX}issued`);
  useTinyPages(deployment.storage.shards.get(cluster.tenant.ref.uid)!);
  const text = await textOf(await openSection(deployment, cluster.tenant));
  const wanted = ['first-token', 'second-token', `${CREDENTIALS_PREFIX}issued`];
  expect(wanted.filter((each) => text.includes(each))).toEqual(wanted);
});

it('the directory in the section of system is as old as its Cluster objects', async () => {
  await write(system, `${NAMES}earlier`);
  const section = await openSection(deployment, system);
  await write(system, `${NAMES}later`);
  const text = await textOf(section);
  expect([text.includes(`${NAMES}earlier`), text.includes(`${NAMES}later`)]).toEqual([true, false]);
});

it('the names of clusters are read in pages of 64 KiB', async () => {
  await write(system, ...Array.from({ length: 1_000 }, (_, index) => `${NAMES}${'z'.repeat(59)}${1_000 + index}`));
  const { names, more } = await clusterNames(deployment, 'z');
  expect([names.length * 63 <= 64 << 10, more]).toEqual([true, true]);
  expect((await clusterNames(deployment, names.at(-1)!)).names[0]).toBe(`${'z'.repeat(59)}${1_000 + names.length}`);
});

it("a rebuild lifts the revision above the backup's, and to the clock's", () => {
  const advance = (revision: number) => new Progress(system, { revision } as never).advance(new Date(1_000));
  expect(advance(1)).toMatchObject([{ advanceTo: 1_000 * REVISIONS_PER_MS }]);
  expect(advance(2 ** 50)).toMatchObject([{ advanceTo: 2 ** 50 + 1 }]);
});

it('a rebuild has served once its cluster has left the state restoring, even if its record is behind', async () => {
  const { tenant } = await bareCluster(deployment);
  const progress = new Progress(tenant, { phase: 'Writing' } as never);
  expect(await progress.hasServed()).toBe(true);
  await tenant.updateSettings((stored) => ({ ...stored, state: 'restoring' }));
  expect(await progress.hasServed()).toBe(false);
});
