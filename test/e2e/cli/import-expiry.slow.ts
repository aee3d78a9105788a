/** The short TTL of a copy that is not yet filled, on the real clock. */
import { expect, test, vi } from 'vitest';
import { type ClusterObject, OWNER_ANNOTATION } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { postCluster } from '../../../src/cli/cluster/create.ts';
import { createFilled, type PostCluster } from '../../../src/cli/import/provisional.ts';
import { Client } from '../../../src/cli/shared/client.ts';
import { clusterPath } from '../../../src/cli/shared/management.ts';
import {
  clusterNamed,
  copy,
  failure,
  POLL,
  run,
  succeeded,
  system,
  temporaryFiles,
  useServer,
} from './import-server.ts';
import { configMaps, startSource } from './import-source.ts';

const FLAGS = { wait: true, timeout: 60 };

useServer();

const posting =
  (name: string): PostCluster =>
  (spec) =>
    postCluster(system, name, spec);

/** Returns once the cluster of a killed command is gone, and so has each short TTL that began before the call. */
async function outliveKilledCopy(): Promise<void> {
  const running = copy(await startSource({ 'v1 configmaps': configMaps(40, 300_000) }), 'killed');
  await expect.poll(() => clusterNamed('killed'), { timeout: 60_000, interval: 20 }).toBeDefined();
  running.child.kill('SIGKILL');
  await running.ended;
  expect(temporaryFiles()).toEqual([]);
  await expect.poll(() => clusterNamed('killed'), { timeout: 180_000, interval: POLL.interval }).toBeUndefined();
}

test('a killed copy expires, but not one that is finished or still being filled', async () => {
  await succeeded(copy(await startSource({ 'v1 configmaps': configMaps(1) }), 'finished'));
  const client = new Client(system.target);
  const requests = vi.spyOn(client, 'json');
  await createFilled(client, posting('slow'), {}, outliveKilledCopy, FLAGS);

  const [last, ...renewals] = requests.mock.calls.filter(([method]) => method === 'PATCH').reverse();
  expect(last![2]).toMatchObject({ spec: { ttl: null } });
  // As if the last renewal had timed out, and arrived only now.
  await expect(system.json('PATCH', clusterPath('slow'), renewals[0]![2])).rejects.toThrow('409');
  for (const name of ['finished', 'slow']) {
    const { metadata, spec } = (await clusterNamed(name))!;
    expect([metadata.deletionTimestamp, spec.ttl]).toEqual([undefined, undefined]);
  }
});

test("the short TTL never exceeds the user's, and the owner's quota is checked before the source is read", async () => {
  let unfilled: ClusterObject | undefined;
  const fill = async (name: string): Promise<void> => {
    unfilled = await clusterNamed(name);
  };
  const brief = await createFilled(system, posting('brief'), { ttl: '0.75m' }, fill, FLAGS);
  expect([unfilled?.spec.ttl, brief.spec.ttl]).toEqual(['45s', '0.75m']);

  await succeeded(run(`quota set --owner ${brief.metadata.annotations![OWNER_ANNOTATION]} --max-ttl 1h`));
  const source = await startSource({ 'v1 configmaps': configMaps(1) });
  const refusals = await Promise.all(['endless', 'long --ttl 2h'].map((line) => failure(copy(source, line))));
  expect(refusals).toEqual([expect.stringContaining('ttl=none'), expect.stringContaining('ttl=2h')]);
  expect(source.requests).toEqual(['GET /version', 'GET /version']);
  await succeeded(copy(source, 'allowed --ttl 1h'));
  expect((await clusterNamed('allowed'))!.spec.ttl).toBe('1h');
});
