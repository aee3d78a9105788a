/** The management operations on cluster `a`, as a client performs them. Few wait for the controller between requests. */
import type { ClusterObject, ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { accepted, type Client, conditionOf, holds, Rejection } from './client.ts';
import { now } from './clock.ts';
import { manifest, SHAPES } from './fixtures.ts';
import type { History, Restore } from './history.ts';
import { adminTokens, Subject } from './subject.ts';

export interface Operation {
  run(client: Client): Promise<void>;
  /** What the rejection of another operation says if it has met this one. Absent: it is in the way of none. */
  mention?: RegExp;
  /** As the first operation, it starts without cluster `a`. */
  creates?: true;
}

/** A suspension waits for nothing. This covers a stalled call and the start of a stand-in. */
const SUSPENSION_MS = 30_000;
const PARTS = 3;

const hasLostSource = (cluster: ClusterObject): boolean =>
  conditionOf(cluster, 'Ready')?.message?.includes('was deleted before it was copied') === true;

async function create(client: Client, name: string, spec: ClusterSpec, source?: Subject): Promise<void> {
  const { site, subjects } = client.world;
  const origin: History['origin'] = source ? { source, start: now(), end: Infinity } : new Map();
  const subject = new Subject(site, name, `${name}-${subjects.length}`, origin);
  const whole = {
    ...spec,
    ...(source && { from: source.name }),
    settings: { staticTokens: adminTokens(subject.token) },
  };
  subject.changes.push({ generation: 1, spec: whole });
  subjects.push(subject);
  const reply = await client.send('POST', '', manifest(name, whole));
  if (reply.status >= 300 && !(reply.isRepeated && reply.body.reason === 'AlreadyExists')) {
    subjects.splice(subjects.indexOf(subject), 1);
    accepted(reply);
  }
  let isOrphan = false;
  await client.waitFor(name, 'ready', (cluster) => {
    isOrphan = source?.isDeleted === true && hasLostSource(cluster);
    return isOrphan || conditionOf(cluster, 'Ready')?.status === 'True';
  });
  if ('source' in origin) origin.end = now();
  if (isOrphan) await remove(client, name);
}

async function remove(client: Client, name: string): Promise<void> {
  const subject = client.subject(name);
  const reply = await client.send('DELETE', `/${name}`);
  if (reply.status !== 404 || !(reply.isRepeated || subject.isDeleted)) accepted(reply);
  subject.isDeleted = true;
}

/** As the second operation, it replaces the cluster by another of the same name. */
async function provision(client: Client, source?: Subject): Promise<void> {
  if (client.subject() !== undefined) {
    await remove(client, 'a');
    await client.waitFor('a', 'gone', () => false);
    // The first client's requests are meant for the old cluster.
    await client.earlier;
  }
  await create(client, 'a', SHAPES[client.world.shape], source);
}

async function restore(client: Client): Promise<void> {
  const { file, objects } = client.world.fixture.snapshots[client.turn]!;
  const { restores } = client.subject();
  const lines = file.split(/(?<=\n)/);
  const size = Math.ceil(lines.length / PARTS);
  const { id } = await client.call('POST', '/a/restore');
  const put = (part: number): Promise<unknown> =>
    client.call('PUT', `/a/restore?id=${id}&part=${part}`, lines.slice(part * size, (part + 1) * size).join(''));
  for (let part = 0; part < PARTS - 1; part++) await put(part);
  const record: Restore = { objects, start: now(), end: Infinity };
  restores.push(record);
  try {
    await put(PARTS - 1);
    record.end = await client.poll('the end of the restore', async () => {
      const { phase, message } = await client.call('GET', `/a/restore?id=${id}`);
      if (phase === 'Aborted') throw new Rejection(message);
      return phase === 'Done' ? now() : undefined;
    });
  } catch (error) {
    // A deletion hides the outcome, which a clone may still show.
    if (error instanceof Rejection && !DELETION.test(error.message)) restores.splice(restores.indexOf(record), 1);
    throw error;
  }
}

async function changeShards(client: Client, shards: string[]): Promise<void> {
  await client.patch({ suspended: true });
  try {
    await client.patch({ shards });
  } finally {
    await client.patch({ suspended: false });
  }
}

async function suspend(client: Client): Promise<void> {
  await client.patch({ suspended: true });
  const isOver = (cluster: ClusterObject): boolean => holds(cluster, 'Suspended') || !cluster.spec.suspended;
  await client.waitFor('a', 'suspended', isOver, SUSPENSION_MS);
  await client.patch({ suspended: false });
}

function move(client: Client): Promise<void> {
  if (client.turn === 1) return client.patch({ replicas: 3, locations: ['weur', 'wnam'] });
  return client.patch({ replicas: SHAPES[client.world.shape].replicas === 1 ? 3 : 1, locations: ['enam'] });
}

async function rotateKeys(client: Client): Promise<void> {
  const subject = client.subject();
  const authority = await subject.authority();
  subject.firstAuthority ??= authority;
  for (const phase of ['begin', 'finish'] as const) {
    await client.call('POST', '/a/rotate', { phase });
    subject.rotations.push(phase);
  }
}

const DELETION = /delet|not found/i;
const CREATION = /provision|clon|copying|not ready|while the cluster is ready|delet|not found/i;
const SHARDS = /shard|suspended/;

export const OPERATIONS = {
  create: { run: (client) => provision(client), mention: CREATION, creates: true },
  'clone-into': { run: (client) => provision(client, client.subject('source')), mention: CREATION, creates: true },
  'clone-from': {
    run: (client) => create(client, `copy-${client.turn}`, SHAPES[client.world.shape], client.subject()),
    mention: /clon|copy/,
  },
  restore: { run: restore, mention: /restor/ },
  move: { run: move, mention: /mov(e|ing)/ },
  'add-shards': { run: (client) => changeShards(client, ['events', 'leases']), mention: SHARDS },
  'remove-shards': { run: (client) => changeShards(client, []), mention: SHARDS },
  version: {
    // After an upgrade, it is a rollback.
    run: (client) => client.patch({ version: client.subject().spec.version === '1.37' ? '1.36' : '1.37' }),
    mention: /version/,
  },
  'data-key': {
    run: (client) => client.patch({ encryption: { keyVersion: 2 + client.turn } }),
    mention: /key|encrypt/,
  },
  'signing-keys': { run: rotateKeys, mention: /rotat/ },
  settings: {
    run: (client) =>
      client.patch({ settings: { staticTokens: adminTokens(client.subject().token, `added-${client.turn}`) } }),
  },
  'kubeconfig-secret': {
    run: (client) => client.patch({ kubeconfigSecret: { namespace: 'default', name: `kubeconfig-${client.turn}` } }),
  },
  suspend: { run: suspend, mention: /suspended/ },
  delete: { run: (client) => remove(client, 'a'), mention: DELETION },
} satisfies Record<string, Operation>;

export type OperationName = keyof typeof OPERATIONS;
