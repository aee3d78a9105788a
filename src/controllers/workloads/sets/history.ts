/** Keeps a revision of the present template at the top of a set's history. */

import { isServed } from '../../../apiserver/config/served-apis.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { at, int } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { failedAs, isRejection } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { backOff } from '../../runtime/events.ts';
import { tryWrite, writeAll } from '../../runtime/write.ts';
import { apps, claim } from '../adoption.ts';
import { templateHash } from '../template-hash.ts';
import { specGuard } from '../writes.ts';
import { newRevision, oldestFirst, type Revision, summarizeRevision, templateOf } from './revisions.ts';

export const revisions = apps('controllerrevisions');

export interface History {
  /** The revision of the present template. */
  latest: Revision;
  /** Oldest first. */
  others: Revision[];
  collisionCount: number;
}

/** A revision whose data admission changed. It stands for the template that it was made from, or each run would make another. */
interface Edited {
  uid: string;
  template: string;
}

const noteKey = (kind: string, item: string): string => `edited revision ${kind} ${item}`;

/** The set of a work item. Undefined also if an API that its controller needs is disabled. */
export async function findSet(
  cluster: ControllerClient,
  sets: Resource,
  item: string,
): Promise<KubeObject | undefined> {
  const served = [sets, revisions].every(({ resource }) => isServed(cluster.connection.config, 'apps/v1', resource));
  const set = served ? await cluster.getItem(sets, item) : undefined;
  if (set === undefined) await cluster.notes.set(noteKey(sets.kind, item), undefined);
  return set;
}

/** The UID of the edited revision of the present template. */
async function editedRevision(cluster: ControllerClient, set: KubeObject): Promise<string | undefined> {
  const edited = await cluster.notes.get<Edited>(noteKey(set.kind!, inNamespace(set)));
  return edited?.template === templateHash(templateOf(set)) ? edited.uid : undefined;
}

/** Undefined if another template's revision has the name. */
async function create(
  cluster: ControllerClient,
  set: KubeObject,
  number: number,
  collisionCount: number,
): Promise<Revision | undefined> {
  const { namespace = '' } = set.metadata;
  const wanted = newRevision(set, number, collisionCount);
  try {
    const created = summarizeRevision(set, await cluster.api.create(pathOf(revisions, namespace), wanted));
    const edited: Edited = { uid: created.metadata.uid!, template: templateHash(templateOf(set)) };
    await cluster.notes.set(noteKey(set.kind!, inNamespace(set)), created.matches ? undefined : edited);
    return created;
  } catch (error) {
    const stored = failedAs(error, 'exists') && (await cluster.get(revisions, namespace, wanted.metadata.name!));
    if (!stored) throw error;
    const existing = summarizeRevision(set, stored);
    return existing.matches || stored.metadata.uid === (await editedRevision(cluster, set)) ? existing : undefined;
  }
}

async function record(cluster: ControllerClient, set: KubeObject, component: string): Promise<History> {
  const all = await claim(cluster, set, { resource: revisions, summarize: (one) => summarizeRevision(set, one) });
  const matching = all.sort(oldestFirst).findLast(({ matches }) => matches);
  const edited = matching === undefined ? await editedRevision(cluster, set) : undefined;
  const known = matching ?? all.find(({ metadata }) => metadata.uid === edited);
  const others = all.filter((one) => one !== known);
  const next = (others.findLast(({ matches }) => !matches)?.number ?? 0) + 1;
  if (known !== undefined && known.number < next)
    await tryWrite(cluster, set, component, () =>
      cluster.patch(revisions, { metadata: known.metadata }, { revision: next }),
    );
  // Each further round needs another existing revision.
  for (let collisionCount = int(at(set, 'status', 'collisionCount')); ; collisionCount++) {
    const latest = known ?? (await create(cluster, set, next, collisionCount));
    if (latest !== undefined) return { latest, others, collisionCount };
  }
}

/** Adopts revisions, and creates or renumbers the latest. Backs off if the API rejects that. */
export async function syncHistory(
  cluster: ControllerClient,
  set: KubeObject,
  component: string,
): Promise<History | 'failed'> {
  try {
    return await record(cluster, set, component);
  } catch (error) {
    if (!isRejection(error)) throw error;
    const message = `Error recording a ControllerRevision: ${error.message}`;
    return backOff(cluster, set, { component, reason: 'FailedCreate', message });
  }
}

export async function deleteRevisions(
  cluster: ControllerClient,
  set: KubeObject,
  component: string,
  surplus: readonly Revision[],
): Promise<void> {
  const guard = specGuard(cluster, set);
  await tryWrite(cluster, set, component, () =>
    writeAll(cluster, surplus, async ({ metadata }) => {
      await guard();
      await cluster.delete(revisions, { metadata });
    }),
  );
}
