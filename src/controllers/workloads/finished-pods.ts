/** Deletes finished pods beyond `terminatedPodGCThreshold`. */

import { phaseOf } from '../../apiserver/resources/controlled.ts';
import { at } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Selector } from '../../protocol/storage/keyspace.ts';
import { type ControllerClient, core } from '../runtime/client.ts';
import { againIn, type Outcome } from '../runtime/outcome.ts';
import { readView } from '../runtime/views.ts';
import { writeAll } from '../runtime/write.ts';

const pods = core('pods');
const NOTE = 'finished-pods';
/** Upstream's period. */
const INTERVAL_MS = 20_000;
const DELETIONS_PER_STEP = 500;
const FINISHED: Selector = { labels: [], fields: [{ op: 'in', key: 'status.phase', values: ['Succeeded', 'Failed'] }] };

/** At most `pods` had finished at `revision`. */
interface Count {
  pods: number;
  revision: number;
  at: number;
}

interface Finished {
  metadata: { namespace: string; name: string; uid: string };
  isEvicted: boolean;
  createdAt: number;
  /** Only finalizers keep it. */
  isDeleted: boolean;
}

function summarize(pod: KubeObject): Finished {
  const { namespace = '', name = '', uid = '', creationTimestamp, deletionGracePeriodSeconds } = pod.metadata;
  return {
    metadata: { namespace, name, uid },
    isEvicted: phaseOf(pod) === 'Failed' && at(pod, 'status', 'reason') === 'Evicted',
    createdAt: Date.parse(creationTimestamp ?? ''),
    isDeleted: deletionGracePeriodSeconds === 0,
  };
}

const inDeletionOrder = (a: Finished, b: Finished): number =>
  Number(b.isEvicted) - Number(a.isEvicted) ||
  a.createdAt - b.createdAt ||
  (a.metadata.name < b.metadata.name ? -1 : 1);

/** Each pod's end takes a revision, so pods are read only after enough revisions to pass the threshold. */
export async function collectFinishedPods(cluster: ControllerClient): Promise<Outcome> {
  const { config, keyspace } = cluster.connection;
  const threshold = config.terminatedPodGCThreshold;
  if (threshold <= 0) return 'done';
  const last = (await cluster.notes.get<Count>(NOTE)) ?? { pods: 0, revision: 0, at: -Infinity };
  const { revision } = await keyspace.get([], { type: 'linearizable' });
  if (last.pods + revision - last.revision <= threshold) return 'done';
  if (cluster.now < last.at + INTERVAL_MS) return againIn(last.at + INTERVAL_MS - cluster.now);

  const finished = await readView(cluster, { name: NOTE, resource: pods, filter: { selector: FINISHED }, summarize });
  const surplus = finished.size - threshold;
  const oldest = surplus > 0 ? [...finished.values()].sort(inDeletionOrder).slice(0, surplus) : [];
  const doomed = oldest.filter(({ isDeleted }) => !isDeleted);
  const errors: unknown[] = [];
  for (let from = 0; from < doomed.length; from += DELETIONS_PER_STEP) {
    if (from > 0) await cluster.pause();
    await writeAll(cluster, doomed.slice(from, from + DELETIONS_PER_STEP), ({ metadata }) =>
      cluster.delete(pods, { metadata }, { gracePeriodSeconds: 0 }),
    ).catch((error: unknown) => errors.push(error));
  }
  if (errors.length > 0) throw errors[0];
  await cluster.notes.set(NOTE, { pods: finished.size, revision, at: cluster.now });
  return 'done';
}
