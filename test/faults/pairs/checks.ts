/** What must hold whenever the clients have ended and the controller is at rest. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterObject } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { type Placement, replicaLocations } from '../../../src/protocol/groups/placement.ts';
import { dataKeyIdOf } from '../../../src/protocol/storage/encrypted-value.ts';
import { conditionOf, holds, type World } from './client.ts';
import { now } from './clock.ts';
import { countRoles } from './fixtures.ts';
import { unexplained } from './history.ts';
import { CLUSTERS, type Site } from './site.ts';
import { holdsData } from './storage.ts';
import type { Subject } from './subject.ts';

export interface Fault {
  check: keyof typeof CHECKS | 'client' | 'rejection' | 'convergence' | 'deletion' | 'leftovers';
  cluster?: string;
  message: string;
}

interface Inspection extends World {
  subject: Subject;
  cluster: ClusterObject;
  /** The names of the Durable Objects that are in use. */
  voters: Set<string>;
}

type Check = (inspection: Inspection) => AsyncGenerator<string>;

function* differing(what: string, actual: unknown, expected: unknown): Generator<string> {
  if (!isDeepStrictEqual(actual, expected)) yield `${what}: ${JSON.stringify(actual)}, not ${JSON.stringify(expected)}`;
}

const statusWith = async (site: Site, { name }: Subject, token: string): Promise<number> =>
  (await site.request('GET', `/clusters/${name}/api/v1/namespaces/default`, { token })).status;

const CHECKS = {
  async *conditions({ cluster }) {
    for (const type of ['Ready', 'Reconciled'])
      if (!holds(cluster, type)) yield `${type} is ${JSON.stringify(conditionOf(cluster, type))}`;
  },

  /** Every accepted change is in the spec, and no rejected one. */
  async *spec({ subject, cluster: { spec } }) {
    const { serviceClusterIPRange: _, ...settings } = spec.settings ?? {};
    yield* differing('the spec', { ...spec, settings }, { version: spec.version, ...subject.spec });
  },

  async *objects({ site, subject, fixture }) {
    const faults = unexplained(subject, await subject.read(), now());
    if (faults.length > 0) yield `no serial order explains ${faults.length} objects: ${faults.slice(0, 6).join('; ')}`;
    const roles = await countRoles(site, subject);
    if (roles < fixture.roles) yield `it has ${roles} of ${fixture.roles} ClusterRoles`;
  },

  /** Locations are those at which the objects were really created. */
  async *groups({ site, subject: { name }, cluster: { spec, status }, voters }) {
    const shards = status?.shards ?? [];
    yield* differing('the shards', shards.flatMap(({ resources }) => resources).sort(), spec.shards ?? []);
    const { uid } = (await site.deployment.find(name))!.ref;
    const names = ['main', ...shards.map((shard) => shard.name)];
    for (const shard of names) {
      const { body } = await site.request('GET', `/clusters/${name}/gunwale/shards/${shard}/replicas`);
      if (body.members === undefined) throw new Error(`the replicas of ${shard}: ${body.message}`);
      const objects: string[] = body.members.voters.map((id: number) => `${uid}/${shard}/${id}`);
      for (const object of objects) voters.add(object);
      const locations = objects.map((object) => site.disks.get(object)?.location).sort();
      yield* differing(`the voters of ${shard}`, locations, replicaLocations(spec as Placement).sort());
      yield* differing(`the other members of ${shard}`, [...body.members.learners, ...body.members.votersOutgoing], []);
      yield* differing('the shards in use', body.shards, names);
    }
  },

  async *version({ site, subject: { name, token }, cluster: { spec, status } }) {
    const { body } = await site.request('GET', `/clusters/${name}/version`, { token });
    yield* differing('the served version', `${body.major}.${body.minor}`, spec.version);
    yield* differing('status.version', status?.version, spec.version);
  },

  async *settings({ site, subject }) {
    for (const token of ['added-0', 'added-1']) {
      const expected = String(subject.spec.settings?.staticTokens).includes(token) ? 200 : 401;
      yield* differing(`the response to token ${token}`, await statusWith(site, subject, token), expected);
    }
  },

  /** A lower key version has no effect, so either order of two changes is right. */
  async *encryption({ site, subject, cluster: { spec, status } }) {
    const { keyVersion = 0, migrating } = status?.encryption ?? {};
    const highest = Math.max(...subject.changes.map((change) => change.spec.encryption?.keyVersion ?? 1));
    if (migrating || ![spec.encryption?.keyVersion ?? 1, highest].includes(keyVersion))
      yield `status.encryption is ${JSON.stringify(status?.encryption)}`;
    const tenant = (await site.deployment.find(subject.name))!;
    const ids = (await tenant.settings())?.encryption?.keys.map(({ id }) => id);
    yield* differing('the data keys', ids, [keyVersion]);
    const { Client, shardRoute, RUNTIME } = site.modules;
    const raw = new Client(shardRoute(site.deployment.env, tenant.ref), RUNTIME);
    const { records } = await raw.list({
      prefix: '/registry/secrets/',
      limit: 0,
      consistency: { type: 'linearizable' },
    });
    for (const { key, value } of records) yield* differing(`the data key of ${key}`, dataKeyIdOf(value), keyVersion);
  },

  async *rotation({ site, subject }) {
    const { name, rotations, firstAuthority } = subject;
    const { body } = await site.request('GET', `${CLUSTERS}/${name}/rotate`);
    const expected = rotations.at(-1) === 'begin' ? ['ca', 'service-account'] : [];
    yield* differing('the keys in rotation', body.rotating, expected);
    if (rotations.includes('finish') && (await subject.authority()) === firstAuthority) yield 'the old CA is in use';
  },

  async *kubeconfig({ site, subject, cluster: { spec } }) {
    if (spec.kubeconfigSecret === undefined) return;
    const path = `/clusters/system/api/v1/namespaces/default/secrets/${spec.kubeconfigSecret.name}`;
    const { body } = await site.request('GET', path);
    const token = /token"?: *"?([^"\s]+)/.exec(atob(body.data?.value ?? ''))?.[1];
    if (token === undefined) yield `Secret ${spec.kubeconfigSecret.name} has no token: ${body.message}`;
    else yield* differing("the response to the Secret's token", await statusWith(site, subject, token), 200);
  },
} satisfies Record<string, Check>;

/** No replica and no Secret outlives its use. */
async function* leftovers({ site }: World, live: ClusterObject[], voters: Set<string>): AsyncGenerator<string> {
  const { uid } = (await site.deployment.find('source'))!.ref;
  const unused = [...site.disks].filter(
    ([name, disk]) => !['system', 'default', uid].includes(name.split('/')[0]!) && !voters.has(name) && holdsData(disk),
  );
  if (unused.length > 0) yield `replicas outside any group hold data: ${unused.map(([name]) => name).join(', ')}`;
  const { body } = await site.request('GET', '/clusters/system/api/v1/namespaces/default/secrets');
  const wanted = live.map(({ spec }) => spec.kubeconfigSecret?.name);
  for (const { metadata } of body.items) if (!wanted.includes(metadata.name)) yield `Secret ${metadata.name} is left`;
}

export async function inspect(world: World): Promise<Fault[]> {
  const { site, subjects } = world;
  const [faults, live, voters] = [[] as Fault[], [] as ClusterObject[], new Set<string>()];
  const collect = async (fault: Omit<Fault, 'message'>, messages: AsyncGenerator<string>): Promise<void> => {
    try {
      for await (const message of messages) faults.push({ ...fault, message });
    } catch (error) {
      faults.push({ ...fault, message: `the check failed: ${(error as Error).message}` });
    }
  };
  site.renew('operator');
  for (const [name, subject] of new Map(subjects.map((each) => [each.name, each]))) {
    if (name === 'source') continue;
    const { status, body: cluster } = await site.request('GET', `${CLUSTERS}/${name}`);
    if (status === 200 && !subject.isDeleted) {
      live.push(cluster);
      for (const [check, run] of Object.entries(CHECKS))
        await collect({ check: check as Fault['check'], cluster: name }, run({ ...world, subject, cluster, voters }));
    } else if (status !== 404 || !subject.isDeleted || (await site.deployment.find(name)) !== undefined)
      faults.push({ check: 'deletion', cluster: name, message: `it is ${subject.isDeleted ? 'still there' : 'gone'}` });
  }
  if (faults.length === 0) await collect({ check: 'leftovers' }, leftovers(world, live, voters));
  return faults;
}
