import type { VNode } from 'preact';
import type { Api } from '../api/client.ts';
import { keyOf, liveList } from '../api/live.ts';
import { failedIn, liveReport } from '../api/report.ts';
import { collectionPath, objectHref } from '../api/resources.ts';
import { useSource } from '../api/subscription.ts';
import { commandLine, flag } from '../components/command.tsx';
import { NoMatch, Search, searched, Truncated } from '../components/search.tsx';
import { Failure, Loading, Notice } from '../components/states.tsx';
import { AGE_COLUMN, Table, type TableColumn } from '../components/table.tsx';
import { Badge, Causes, Meter, type Tone } from '../components/values.tsx';
import { param } from '../route.ts';
import { inNamespace, NamespacePicker, namespaceAdvice } from './namespace.tsx';
import { type Rollout, rolloutOf, WORKLOADS, type Workload, withCauses } from './rollout.ts';

const TONES: Record<Rollout['state'], Tone> = {
  Available: 'good',
  Complete: 'good',
  Progressing: 'info',
  Running: 'info',
  Waiting: 'warn',
  Paused: 'warn',
  'Scaled to zero': 'plain',
  Failing: 'bad',
  Failed: 'bad',
};

interface Entry extends Workload {
  type: (typeof WORKLOADS)[number];
  rollout: Rollout;
  causes: string[];
}

const imagesOf = ({ spec }: Workload): string =>
  spec.template?.spec?.containers?.map(({ image }) => image).join(', ') ?? '';
const entryKey = (entry: Entry): string => `${keyOf(entry)}/${entry.type.kind}`;

export const RolloutBadge = ({ state }: Rollout): VNode => <Badge tone={TONES[state]}>{state}</Badge>;

export function RolloutProgress({ state, ready, desired }: Rollout): VNode {
  return (
    <span class="progress">
      <Meter label="Ready" value={ready} max={desired} tone={TONES[state]} /> {ready}/{desired}
    </span>
  );
}

function columnsOf(api: Api): TableColumn<Entry>[] {
  return [
    {
      title: 'Name',
      class: 'name',
      order: ({ metadata }) => metadata.name!,
      cell: ({ type, metadata }) => <a href={objectHref(api, type, metadata)}>{metadata.name}</a>,
    },
    { title: 'Kind', class: 'optional', order: ({ type }) => type.kind, cell: ({ type }) => type.kind },
    {
      title: 'Namespace',
      class: 'optional',
      order: ({ metadata }) => metadata.namespace!,
      cell: ({ metadata }) => metadata.namespace,
    },
    {
      title: 'Rollout',
      class: 'wrap',
      order: ({ rollout }) => rollout.state,
      cell: ({ rollout, causes }) => (
        <>
          <RolloutBadge {...rollout} /> <small>{rollout.message}</small>
          {TONES[rollout.state] === 'bad' && (
            <Causes lines={causes.filter((one) => !one.endsWith(`: ${rollout.message}`)).slice(0, 2)} />
          )}
        </>
      ),
    },
    { title: 'Ready', cell: ({ rollout }) => <RolloutProgress {...rollout} /> },
    { title: 'Images', class: 'wrap optional muted', cell: imagesOf },
    { ...AGE_COLUMN, class: 'optional' },
  ];
}

export function Workloads({ api }: { api: Api }): VNode {
  const namespace = param('namespace');
  const lists = WORKLOADS.map((type) => ({
    type,
    ...useSource(() => liveList<Workload>(api, collectionPath(type, namespace)), [api, namespace]),
  }));
  const failed = lists.filter(({ value, error }) => value === undefined && error !== undefined);
  const { value: report } = useSource(() => liveReport(api, namespace, 'workloads'), [api, namespace]);
  const known = new Map(
    failedIn(report).map(({ kind, namespace, name, causes }) => [
      `${keyOf({ metadata: { namespace, name } })}/${kind}`,
      causes,
    ]),
  );
  const entries = lists.flatMap(({ type, value }) =>
    (value?.items ?? []).map((workload): Entry => {
      const causes = known.get(`${keyOf(workload)}/${type.kind}`) ?? [];
      return { ...workload, type, causes, rollout: withCauses(rolloutOf(type.kind, workload), causes) };
    }),
  );
  const found = searched(entries, (entry) => `${entryKey(entry)} ${entry.rollout.state} ${imagesOf(entry)}`);
  const content = (): VNode => {
    if (failed.length === lists.length) return <Failure error={failed[0]!.error!} forbidden={namespaceAdvice()} />;
    if (found.length > 0) return <Table label="Workloads" items={found} columns={columnsOf(api)} keyOf={entryKey} />;
    if (lists.some(({ value, error }) => !value && !error)) return <Loading />;
    if (entries.length > 0) return <NoMatch />;
    const command = commandLine('kubectl', 'create', 'deployment', 'web', '--image=nginx', ...flag('-n', namespace));
    return (
      <Notice title={`No workloads ${inNamespace()}`} command={command}>
        Deployments, StatefulSets, DaemonSets and Jobs appear here as soon as you create them.
      </Notice>
    );
  };
  return (
    <>
      <div class="toolbar">
        <NamespacePicker api={api} isRefused={failed.length === lists.length && failed[0]!.error!.status === 403} />
        <Search label="Search workloads" />
      </div>
      {failed.length < lists.length &&
        failed.map(({ type, error }) => (
          <p key={type.kind} class="banner warn">
            {type.kind}s are left out: {error!.message}
          </p>
        ))}
      {lists.some(({ value }) => value?.truncated) && <Truncated />}
      {content()}
    </>
  );
}
