/** The state of a workload or a pod, its causes and its restarts. */
import type { VNode } from 'preact';
import { isDeleting, isReady, isTerminal, nodeNameOf } from '../../apiserver/resources/controlled.ts';
import { containerStatusesOf, problemLines, WARNINGS } from '../../apiserver/resources/pod-warnings.ts';
import { podCauses, podState, withoutPodName } from '../../apiserver/resources/readiness.ts';
import { at, int, mapOf, text } from '../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { selectorString } from '../../machinery/printers/format.ts';
import { podPrinters } from '../../machinery/printers/pods.ts';
import type { Entry } from '../../management/check/report.ts';
import type { Api } from '../api/client.ts';
import { liveList } from '../api/live.ts';
import { failedIn, type LiveReport, liveReport } from '../api/report.ts';
import { collectionPath, core } from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { Causes } from '../components/values.tsx';
import { plural } from '../format.ts';
import { podStatus } from './resource-table.tsx';
import { rolloutOf, type Workload, type WorkloadKind, withCauses } from './rollout.ts';
import { RolloutBadge, RolloutProgress } from './workloads.tsx';

const MAX_LINES = 5;

const restartsOf = (pods: readonly KubeObject[]): string =>
  plural(
    pods.flatMap(containerStatusesOf).reduce((sum, { restartCount }) => sum + int(restartCount), 0),
    'restart',
  );

const distinct = (lines: readonly string[]): string[] => [...new Set(lines.map(withoutPodName))].slice(0, MAX_LINES);

const causesOf = (pod: KubeObject): string[] => (isReady(pod) || isDeleting(pod) ? [] : podCauses(pod));

const warningsOf = (pods: readonly KubeObject[]): string[] =>
  distinct(pods.flatMap((pod) => problemLines(pod, WARNINGS))).map((line) => `Warning: ${line}`);

export function WorkloadHealth({ api, kind, workload }: { api: Api; kind: WorkloadKind; workload: Workload }): VNode {
  const [{ namespace, name }, labelSelector] = [workload.metadata, selectorString(workload.spec.selector)];
  const { value } = useSource(
    () => liveList<KubeObject>(api, collectionPath(core('pods'), namespace), { query: { labelSelector } }),
    [api, namespace, labelSelector],
  );
  const [pods, own] = [value?.items ?? [], rolloutOf(kind, workload)];
  // The report polls the whole namespace, so it is read only for a workload that may be failing.
  const needsReport =
    !['Available', 'Complete'].includes(own.state) || pods.some((pod) => !isReady(pod) && !isTerminal(pod));
  const { value: report } = useSource<LiveReport | undefined>(
    () => (needsReport ? liveReport(api, namespace!, 'workloads') : once(async () => undefined)),
    [api, namespace, needsReport],
  );
  const causesIn = (entries: Entry[] = []): string[] =>
    entries.find((one) => one.kind === kind && one.name === name)?.causes ?? [];
  const causes = causesIn(report && [...report.notReady, ...(report.waiting ?? [])]);
  const rollout = withCauses(own, causesIn(failedIn(report)));
  return (
    <section class="card health" aria-label="State">
      <p class="subject" role="status">
        <RolloutBadge {...rollout} /> <RolloutProgress {...rollout} /> <span>{rollout.message}</span>
        {value && <span class="muted">{restartsOf(pods)}</span>}
      </p>
      <Causes lines={[...causes, ...warningsOf(pods)]} />
    </section>
  );
}

function stateText(state: JsonValue | undefined): string {
  const { running, waiting, terminated } = mapOf(state);
  if (running !== undefined) return 'Running';
  if (terminated !== undefined)
    return `${text(at(terminated, 'reason')) || 'Exited'}, code ${int(at(terminated, 'exitCode'))}`;
  return text(at(waiting, 'reason'));
}

function ContainerRow({ name, state, lastState, restartCount }: JsonObject): VNode {
  return (
    <tr>
      <td class="name">{text(name)}</td>
      <td>{stateText(state)}</td>
      <td class="number">{int(restartCount)}</td>
      <td class="optional">{stateText(lastState) || '–'}</td>
    </tr>
  );
}

export function PodHealth({ pod }: { pod: KubeObject }): VNode {
  const [, ready, status] = podPrinters['/pods']!(pod, Date.now());
  const causes = causesOf(pod);
  const state = causes.length > 0 || isReady(pod) || isDeleting(pod) ? undefined : podState(pod);
  const statuses = containerStatusesOf(pod);
  return (
    <section class="card health" aria-label="State">
      <p class="subject" role="status">
        {podStatus(text(status))} <span>{text(ready)} ready</span>
        <span class="muted">{restartsOf([pod])}</span>
        {nodeNameOf(pod) && <span class="muted">on {nodeNameOf(pod)}</span>}
      </p>
      <Causes lines={[...distinct(state ? [state] : causes), ...warningsOf([pod])]} />
      {statuses.length > 0 && (
        <table class="plain" aria-label="Containers">
          <thead>
            <tr>
              <th scope="col">Container</th>
              <th scope="col">State</th>
              <th scope="col" class="number">
                Restarts
              </th>
              <th scope="col" class="optional">
                Last run
              </th>
            </tr>
          </thead>
          <tbody>
            {statuses.map((one) => (
              <ContainerRow key={text(one.name)} {...one} />
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
