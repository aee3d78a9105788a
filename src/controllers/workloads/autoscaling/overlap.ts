/** Autoscalers whose targets share pods. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { parseLabelSelector } from '../../../apiserver/request/selectors.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { autoscalerWork } from '../../../apiserver/resources/workload-triggers/autoscaling.ts';
import { at, condition, text } from '../../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { Requirement } from '../../../protocol/storage/keyspace.ts';
import { holds } from '../../../protocol/storage/selector-match.ts';
import { ownValue } from '../../../util/own.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { findSliced, stepsOfBytes } from '../../runtime/step-meter.ts';
import { readList } from '../../runtime/views.ts';

export const autoscalers: Resource = builtinRow('autoscaling/v2', 'horizontalpodautoscalers');

interface Peer {
  subject: string;
  uid: string | undefined;
  isAmbiguous: boolean;
}

interface SelectorNote {
  uid: string | undefined;
  selector: string;
}

export const selectorKey = (subject: string): string => `autoscaler-selector ${subject}`;

/** The message of a status that reports an overlap, or else nothing. */
export function ambiguityOf(status: JsonValue | undefined): string {
  const active = condition(at(status, 'conditions'), 'ScalingActive');
  return active?.reason === 'AmbiguousSelector' ? text(active.message) : '';
}

async function peersIn(cluster: ControllerClient, namespace: string): Promise<Peer[]> {
  const summarize = (one: KubeObject): Peer => ({
    subject: inNamespace(one),
    uid: one.metadata.uid,
    isAmbiguous: ambiguityOf(one.status) !== '',
  });
  const view = { name: 'autoscalers', resource: autoscalers, filter: { namespace }, summarize };
  return readList(cluster, view);
}

/** Spares reading the pods in the usual case, where both require different values of one label. */
function excludes(own: ReadonlyMap<string, ReadonlySet<string>>, other: Requirement[]): boolean {
  return other.some((one) => one.op === 'in' && own.has(one.key) && !one.values.some((v) => own.get(one.key)!.has(v)));
}

/** Records the selector of an autoscaler, and returns the others that select any of its pods. */
export async function rivalsOf(cluster: ControllerClient, autoscaler: KubeObject, selector: string): Promise<string[]> {
  const { namespace = '', uid } = autoscaler.metadata;
  await cluster.notes.set(selectorKey(inNamespace(autoscaler)), { uid, selector } satisfies SelectorNote);
  const labels = parseLabelSelector(selector);
  const required = new Map(labels.flatMap((one) => (one.op === 'in' ? [[one.key, new Set(one.values)] as const] : [])));
  const rivals: string[] = [];
  let pods: Record<string, string>[] | undefined;
  for (const peer of await peersIn(cluster, namespace)) {
    const note = peer.uid === uid ? undefined : await cluster.notes.get<SelectorNote>(selectorKey(peer.subject));
    if (note === undefined || note.uid !== peer.uid) continue;
    await cluster.meter.spend(stepsOfBytes(note.selector.length));
    const other = parseLabelSelector(note.selector);
    if (excludes(required, other)) continue;
    pods ??= await labelsOfPods(cluster, namespace, labels);
    const isShared = (pod: Record<string, string>): boolean => other.every((one) => holds(one, ownValue(pod, one.key)));
    if (await cluster.meter.run(findSliced(pods, isShared, note.selector.length))) rivals.push(peer.subject);
  }
  return rivals;
}

async function labelsOfPods(
  cluster: ControllerClient,
  namespace: string,
  labels: Requirement[],
): Promise<Record<string, string>[]> {
  const filter = { namespace, selector: { labels, fields: [] } };
  const summarize = ({ metadata }: KubeObject): Record<string, string> => metadata.labels ?? {};
  return readList(cluster, { name: 'autoscaled-labels', resource: core('pods'), filter, summarize });
}

/** For the start or end of an overlap, which autoscalers that do not poll would not notice. */
export async function wakeRivals(
  cluster: ControllerClient,
  namespace: string,
  rivals: readonly string[],
): Promise<void> {
  const ambiguous = (await peersIn(cluster, namespace)).filter(({ isAmbiguous }) => isAmbiguous);
  await cluster.enqueue([...new Set([...rivals, ...ambiguous.map(({ subject }) => subject)])].map(autoscalerWork));
}
