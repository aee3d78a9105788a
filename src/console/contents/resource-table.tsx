/** Any resource, with the columns that `kubectl get` shows. */
import type { VNode } from 'preact';
import type { Api } from '../api/client.ts';
import { type Column, keyOf, type LiveList, liveList, type Row } from '../api/live.ts';
import { collectionPath, isCore, objectHref, type ResourceRef } from '../api/resources.ts';
import { useSource } from '../api/subscription.ts';
import { NoMatch, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { AGE_COLUMN, Table, type TableColumn } from '../components/table.tsx';
import { Age, Badge, type Tone } from '../components/values.tsx';
import { inNamespace, namespaceAdvice } from './namespace.tsx';

interface Props {
  api: Api;
  type: ResourceRef & { namespaced: boolean };
  namespace: string;
  labelSelector?: string;
}

const textOf = (cell: unknown): string =>
  typeof cell === 'object' && cell !== null
    ? JSON.stringify(cell, (_key, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
    : String(cell ?? '');

const UNIT_SECONDS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400, y: 365 * 86_400 };

/** The server prints a date as its age, such as `3h5m`. */
function dateColumn(title: string, text: (row: Row) => string): TableColumn<Row> {
  const timeOf = (row: Row): number =>
    /^(\d{1,4}[smhdy]){1,2}$/.test(text(row))
      ? [...text(row).matchAll(/(\d{1,4})(\D)/g)].reduce(
          (time, [, n, unit]) => time - Number(n) * UNIT_SECONDS[unit!]! * 1000,
          row.printedAt!,
        )
      : 0;
  return {
    title,
    order: (row) => -timeOf(row),
    cell: (row) => (timeOf(row) === 0 ? text(row) : <Age time={new Date(timeOf(row)).toISOString()} />),
  };
}

const POD_TONES: [RegExp, Tone][] = [
  [/^(Running|Completed)$/, 'good'],
  [/Err|BackOff|Killed|Failed|OutOf|Deadline|Evicted|Invalid|Unknown/, 'bad'],
];

export const podStatus = (status: string): VNode => (
  <Badge tone={POD_TONES.find(([pattern]) => pattern.test(status))?.[1] ?? 'warn'}>{status}</Badge>
);

function serverColumns(columns: Column[], type: ResourceRef): TableColumn<Row>[] {
  return columns.flatMap(({ name, type: cellType, format, priority }, i): TableColumn<Row>[] => {
    if (priority > 0 || (format === 'name' && name === 'Name')) return [];
    const text = ({ cells }: Row): string => textOf(cells?.[i]);
    if (name === 'Status' && isCore(type, 'pods'))
      return [{ title: name, order: text, cell: (row) => podStatus(text(row)) }];
    if (name === 'Age' && (cellType === 'string' || cellType === 'date')) return [AGE_COLUMN];
    if (cellType === 'date') return [dateColumn(name, text)];
    return [{ title: textOf(name), class: 'wrap', order: text, cell: text }];
  });
}

export function ResourceTable({ api, type, namespace, labelSelector }: Props): VNode {
  const { group, version, resource } = type;
  const state = useSource(
    () => liveList<Row>(api, collectionPath(type, namespace), { table: true, query: { labelSelector } }),
    [api, group, version, resource, namespace, labelSelector],
  );
  const name: TableColumn<Row> = {
    title: 'Name',
    class: 'name fit',
    order: ({ metadata }) => metadata.name ?? '',
    cell: ({ metadata }) => <a href={objectHref(api, type, metadata)}>{metadata.name}</a>,
  };
  const namespaceOf = ({ metadata }: Row): string => metadata.namespace ?? '';
  const scope = type.namespaced && !namespace ? [{ title: 'Namespace', order: namespaceOf, cell: namespaceOf }] : [];
  const table = ({ items, columns, truncated }: LiveList<Row>): VNode => {
    const found = searched(items, (row) => [keyOf(row), ...(row.cells ?? []).map(textOf)].join(' '));
    const place = labelSelector ? 'for this selector' : type.namespaced ? inNamespace() : 'in this cluster';
    if (items.length === 0)
      return (
        <Notice title={`No ${resource} ${place}`}>
          They appear here as soon as they are created{labelSelector ? '' : ', with kubectl apply for example'}.
        </Notice>
      );
    const all = [name, ...scope, ...(columns.length > 0 ? serverColumns(columns, type) : [AGE_COLUMN])];
    return (
      <>
        {truncated && <Truncated />}
        {found.length === 0 ? <NoMatch /> : <Table label={resource} items={found} columns={all} keyOf={keyOf} />}
      </>
    );
  };
  return (
    <Loaded state={state} forbidden={type.namespaced ? namespaceAdvice() : undefined}>
      {table}
    </Loaded>
  );
}
