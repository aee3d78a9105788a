/** Keeps a revision of the present template at the top of a set's history. */
import { at, int } from '../../../../src/api/fields.ts';
import type { KubeObject } from '../../../../src/api/object.ts';
import type { Resource } from '../../../../src/api/resource.ts';
import { isServed } from '../../../../src/config/served-apis.ts';
import type { Cluster } from '../../cluster.ts';
import { ApiError, isConflict, pathOf } from '../../connection.ts';
import { backOff } from '../../events.ts';
import { apps, claim } from '../adoption.ts';
import { newRevision, oldestFirst, type Revision, summarizeRevision } from './revisions.ts';

export const revisions = apps('controllerrevisions');

export interface History {
  /** The revision of the present template. */
  latest: Revision;
  /** Oldest first. */
  others: Revision[];
  collisionCount: number;
}

/** The set of a work item. Undefined also if an API that its controller needs is disabled. */
export async function findSet(cluster: Cluster, sets: Resource, item: string): Promise<KubeObject | undefined> {
  const [namespace = '', name = ''] = item.split('/');
  const served = [sets, revisions].every(({ resource }) => isServed(cluster.connection.config, 'apps/v1', resource));
  return served ? cluster.get(sets, namespace, name) : undefined;
}

async function create(cluster: Cluster, set: KubeObject, number: number, collisionCount: number): Promise<Revision> {
  const { namespace = '' } = set.metadata;
  const wanted = newRevision(set, number, collisionCount);
  const stored = await cluster.api.create(pathOf(revisions, namespace), wanted).catch(async (error: unknown) => {
    const existing = isConflict(error) && (await cluster.get(revisions, namespace, wanted.metadata.name!));
    return existing || Promise.reject(error);
  });
  return summarizeRevision(set, stored);
}

async function record(cluster: Cluster, set: KubeObject): Promise<History> {
  const all = await claim(cluster, set, { resource: revisions, summarize: (one) => summarizeRevision(set, one) });
  let latest = all.sort(oldestFirst).findLast(({ matches }) => matches);
  const others = all.filter((one) => one !== latest);
  const next = (others.findLast(({ matches }) => !matches)?.number ?? 0) + 1;
  let collisionCount = int(at(set, 'status', 'collisionCount'));
  if (latest !== undefined && latest.number < next)
    await cluster.patch(revisions, { metadata: latest.metadata }, { revision: next });
  while (!latest?.matches) {
    latest = await create(cluster, set, next, collisionCount);
    if (!latest.matches) collisionCount++;
  }
  return { latest, others, collisionCount };
}

/** Adopts revisions, and creates or renumbers the latest. Backs off if the API rejects that. */
export async function syncHistory(cluster: Cluster, set: KubeObject, component: string): Promise<History | 'failed'> {
  try {
    return await record(cluster, set);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code === 409 || error.code === 429) throw error;
    const message = `Error recording a ControllerRevision: ${error.message}`;
    return backOff(cluster, set, { component, reason: 'FailedCreate', message });
  }
}

export async function deleteRevisions(cluster: Cluster, surplus: readonly Revision[]): Promise<void> {
  for (const { metadata } of surplus) await cluster.delete(revisions, { metadata });
}
