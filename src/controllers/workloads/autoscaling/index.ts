import { isServed } from '../../../apiserver/config/served-apis.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { AUTOSCALER_ACCOUNT, autoscalerWork } from '../../../apiserver/resources/workload-triggers/autoscaling.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type Controllers, managed } from '../../runtime/controller.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { AutoscalerRun, type Note, noteKey } from './autoscaler.ts';
import { autoscalers, selectorKey, wakeRivals } from './overlap.ts';
import { SYNC_PERIOD_MS } from './types.ts';

async function syncAutoscaler(cluster: ControllerClient, subject: string): Promise<Outcome> {
  const [namespace = '', name = ''] = subject.split('/');
  const autoscaler = await cluster.get(autoscalers, namespace, name);
  const note = await cluster.notes.get<Note>(noteKey(subject));
  if (autoscaler === undefined || (note !== undefined && note.uid !== autoscaler.metadata.uid)) {
    await wakeRivals(cluster, namespace, []);
    for (const key of [noteKey(subject), selectorKey(subject)]) await cluster.notes.set(key, undefined);
  }
  if (autoscaler === undefined) return 'done';
  const { uid } = autoscaler.metadata;
  const own = note !== undefined && note.uid === uid ? note : { uid };
  // Writes must not make it scale faster than upstream, nor fight another controller at full speed.
  const wait = (own.scaledAt ?? 0) + SYNC_PERIOD_MS - cluster.now;
  return wait > 0 ? againIn(Math.min(wait, SYNC_PERIOD_MS)) : new AutoscalerRun(cluster, autoscaler, own).run();
}

async function handle(cluster: ControllerClient, item: string): Promise<Outcome> {
  if (!isServed(cluster.connection.config, 'autoscaling/v2', 'horizontalpodautoscalers')) return 'done';
  if (!item.startsWith(':') && !item.endsWith('/')) return syncAutoscaler(cluster, item);
  const filter = item.startsWith(':') ? { term: item.slice(1) } : { namespace: item.slice(0, -1) };
  await cluster.enqueueFor(autoscalers, filter, (one) => [autoscalerWork(inNamespace(one))]);
  return 'done';
}

export const autoscalingControllers = {
  horizontalpodautoscaler: managed(AUTOSCALER_ACCOUNT, handle),
} satisfies Controllers;
