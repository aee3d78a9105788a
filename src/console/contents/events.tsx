import type { VNode } from 'preact';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import type { Api } from '../api/client.ts';
import { keyOf, type LiveList, liveList } from '../api/live.ts';
import { apiVersionOf, collectionPath, core, discover, objectHref } from '../api/resources.ts';
import { once, useSource } from '../api/subscription.ts';
import { Check } from '../components/form.tsx';
import { NoMatch, Search, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { Table, type TableColumn } from '../components/table.tsx';
import { Age, Badge } from '../components/values.tsx';
import { param, setParams } from '../route.ts';
import { NamespacePicker, namespaceAdvice } from './namespace.tsx';

interface KubeEvent {
  metadata: ObjectMeta;
  involvedObject: { apiVersion?: string; kind?: string; name?: string; namespace?: string };
  type?: string;
  reason?: string;
  message?: string;
  count?: number;
  lastTimestamp?: string | null;
  eventTime?: string | null;
  series?: { count?: number; lastObservedTime?: string };
}

const lastSeen = ({ series, lastTimestamp, eventTime, metadata }: KubeEvent): string =>
  series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp!;

const subjectOf = ({ involvedObject: { kind = '', name = '' } }: KubeEvent): string => `${kind}/${name}`;

const namespaceOf = ({ metadata }: KubeEvent): string => metadata.namespace!;

const reasonOf = ({ type, reason = '' }: KubeEvent): VNode =>
  type === 'Warning' ? <Badge tone="warn">Warning: {reason}</Badge> : <Badge tone="plain">{reason}</Badge>;

export function EventsPage({ api }: { api: Api }): VNode {
  const warnings = param('type') === 'Warning';
  return (
    <>
      <div class="toolbar">
        <NamespacePicker api={api} />
        <Search label="Search events" />
        <Check label="Warnings only" checked={warnings} onChange={(only) => setParams({ type: only && 'Warning' })} />
      </div>
      <Events api={api} namespace={param('namespace')} fieldSelector={warnings ? 'type=Warning' : ''} />
    </>
  );
}

/** Newest first. */
export function Events({
  api,
  namespace,
  fieldSelector,
}: {
  api: Api;
  namespace: string;
  fieldSelector: string;
}): VNode {
  const state = useSource(
    () => liveList<KubeEvent>(api, collectionPath(core('events'), namespace), { query: { fieldSelector } }),
    [api, namespace, fieldSelector],
  );
  const { value: types } = useSource(() => once((signal) => discover(api, signal)), [api]);
  const subject = (event: KubeEvent): VNode | string => {
    const { apiVersion, kind, name, namespace } = event.involvedObject;
    const type = types?.find((one) => one.kind === kind && apiVersionOf(one) === (apiVersion ?? 'v1'));
    return type && name ? (
      <a href={objectHref(api, type, { name, namespace })}>{subjectOf(event)}</a>
    ) : (
      subjectOf(event)
    );
  };
  const columns: TableColumn<KubeEvent>[] = [
    {
      title: 'Last seen',
      order: (event) => -Date.parse(lastSeen(event)),
      cell: (event) => <Age time={lastSeen(event)} />,
    },
    { title: 'Reason', class: 'optional', order: ({ type, reason }) => `${type} ${reason}`, cell: reasonOf },
    { title: 'Object', class: 'wrap fit optional', order: subjectOf, cell: subject },
    ...(namespace ? [] : [{ title: 'Namespace', class: 'optional', order: namespaceOf, cell: namespaceOf }]),
    {
      title: 'Message',
      class: 'wrap long',
      cell: (event) => (
        <>
          <div class="narrow">
            {reasonOf(event)} {subject(event)}
          </div>
          {event.message}
        </>
      ),
    },
    { title: 'Count', class: 'number optional', cell: ({ series, count }) => series?.count ?? count ?? 1 },
  ];
  const table = ({ items, truncated }: LiveList<KubeEvent>): VNode => {
    const found = searched(items, (event) => `${event.type} ${event.reason} ${subjectOf(event)} ${event.message}`);
    if (items.length === 0)
      return (
        <Notice title="No events">Events expire after an hour by default. New ones appear here as they happen.</Notice>
      );
    return (
      <>
        {truncated && <Truncated />}
        {found.length === 0 ? <NoMatch /> : <Table label="Events" items={found} columns={columns} keyOf={keyOf} />}
      </>
    );
  };
  return (
    <Loaded state={state} forbidden={namespaceAdvice()}>
      {table}
    </Loaded>
  );
}
