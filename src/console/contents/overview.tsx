/** What a reviewer wants first: whether the workloads run, and where the application is. */
import type { ComponentChildren, VNode } from 'preact';
import { lineOf } from '../../apiserver/resources/pod-warnings.ts';
import { countOf, labelOf, type Subject } from '../../management/check/findings.ts';
import { type Entry, SIMULATED, warningsToShow } from '../../management/check/report.ts';
import type { Access } from '../access.ts';
import type { Api } from '../api/client.ts';
import { failedIn, type LiveReport, liveReport } from '../api/report.ts';
import { core, objectHref, type ResourceRef } from '../api/resources.ts';
import { useSource } from '../api/subscription.ts';
import { Command, commandLine, flag } from '../components/command.tsx';
import { Loaded } from '../components/states.tsx';
import { Badge, Causes, type Tone } from '../components/values.tsx';
import { count } from '../format.ts';
import { href, param } from '../route.ts';
import { IngressLink, SERVED } from './ingresses.tsx';
import { inNamespace, NamespacePicker, namespaceAdvice } from './namespace.tsx';
import { WORKLOADS } from './rollout.ts';

const MAX_ENTRIES = 50;
const LINKED: ReadonlyMap<string, ResourceRef> = new Map<string, ResourceRef>([
  ...WORKLOADS.map((one): [string, ResourceRef] => [one.kind, one]),
  ['ReplicaSet', { group: 'apps', version: 'v1', resource: 'replicasets' }],
  ['HorizontalPodAutoscaler', { group: 'autoscaling', version: 'v2', resource: 'horizontalpodautoscalers' }],
  ['Pod', core('pods')],
  ['PersistentVolumeClaim', core('persistentvolumeclaims')],
  ['Service', core('services')],
  ...Object.entries(SERVED),
  ['NetworkPolicy', { group: 'networking.k8s.io', version: 'v1', resource: 'networkpolicies' }],
]);

interface Props {
  access: Access;
  api: Api;
}

function Finding({
  api,
  subject,
  status,
  tone = 'info',
  lines,
}: {
  api: Api;
  subject: Subject;
  status?: string;
  tone?: Tone;
  lines: string[];
}): VNode {
  const { kind, namespace, name } = subject;
  const type = LINKED.get(kind);
  return (
    <li>
      <p class="subject">
        <strong>{type ? <a href={objectHref(api, type, { namespace, name })}>{name}</a> : name}</strong>
        <span class="muted">{namespace ? `${kind} in ${namespace}` : kind}</span>
        {status && <Badge tone={tone}>{status}</Badge>}
      </p>
      <Causes lines={lines} />
    </li>
  );
}

function Card({
  label,
  title,
  tone,
  entries,
  children,
}: {
  label: string;
  title: string;
  tone?: Tone;
  entries: VNode[];
  children?: ComponentChildren;
}): VNode {
  return (
    <section class={`card findings ${tone ?? ''}`} aria-label={label}>
      <h2>{title}</h2>
      {entries.length > 0 && <ul>{entries.slice(0, MAX_ENTRIES)}</ul>}
      {entries.length > MAX_ENTRIES && (
        <p class="muted">The command above lists {count(entries.length - MAX_ENTRIES)} more.</p>
      )}
      {children}
    </section>
  );
}

const findingsOf = (api: Api, entries: readonly Entry[], tone: Tone): VNode[] =>
  entries.map((one) => (
    <Finding key={labelOf(one)} api={api} subject={one} status={one.status} tone={tone} lines={one.causes} />
  ));

function Readiness({ api, report }: { api: Api; report: LiveReport }): VNode {
  const [failed, starting] = [failedIn(report), report.notReady.filter((one) => one.starting)];
  const entries = [...findingsOf(api, failed, 'bad'), ...findingsOf(api, starting, 'info')];
  const isWell = entries.length === 0;
  const title = countOf(failed, 'not ready') || countOf(starting, 'starting') || 'No workload is failing';
  const tone = isWell ? 'good' : failed.length > 0 ? 'bad' : 'info';
  return (
    <Card label="Readiness" title={title} tone={tone} entries={entries}>
      {isWell && (
        <p class="muted">
          Whatever is deployed {inNamespace()} is ready{report.waiting && ', or waiting'}.{' '}
          <a href={href(['clusters', api.cluster, 'workloads'], { namespace: param('namespace') })}>
            See the workloads
          </a>
          .
        </p>
      )}
      {report.unchecked && <p class="note">{report.unchecked}</p>}
    </Card>
  );
}

function Findings({ access, api, report }: Props & { report: LiveReport }): VNode {
  const urls = report.ingresses.map((one) => (
    <li key={`${labelOf(one)} ${one.url}`}>
      <IngressLink access={access} api={api} {...one} />
      <p class="muted">
        {one.host || 'Any host'}, from the {one.kind}{' '}
        <a href={objectHref(api, SERVED[one.kind], { ...one })}>{one.name}</a> in {one.namespace}
      </p>
    </li>
  ));
  const warnings = [...warningsToShow(report)].map(([id, all]) => (
    <Finding key={id} api={api} subject={all[0]!} lines={all.map(lineOf)} />
  ));
  return (
    <div class="report">
      {report.simulated && (
        <Card label="Simulation" title="This cluster is simulated" tone="info" entries={[]}>
          <p class="muted">{SIMULATED}</p>
        </Card>
      )}
      <Readiness api={api} report={report} />
      {report.waiting && (
        <Card
          label="Waiting"
          title={countOf(report.waiting, 'waiting')}
          tone="info"
          entries={findingsOf(api, report.waiting, 'info')}
        />
      )}
      <Card label="URLs" title="URLs" entries={urls}>
        {urls.length === 0 && <p class="muted">No Ingress or HTTPRoute {inNamespace()} has a URL.</p>}
      </Card>
      {warnings.length > 0 && <Card label="Warnings" title="Warnings" tone="warn" entries={warnings} />}
    </div>
  );
}

export function OverviewPage({ access, api }: Props): VNode {
  const namespace = param('namespace');
  const state = useSource(() => liveReport(api, namespace), [api, namespace]);
  return (
    <>
      <div class="toolbar">
        <NamespacePicker api={api} isRefused={state.error?.status === 403} />
        <Command text={commandLine('gunwale', 'cluster', 'check', api.cluster, ...flag('-n', namespace))} />
      </div>
      <Loaded state={state} forbidden={namespaceAdvice()}>
        {(report) => <Findings access={access} api={api} report={report} />}
      </Loaded>
    </>
  );
}
