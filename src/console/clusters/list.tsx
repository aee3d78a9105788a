/** All clusters, from one list and one watch of `system`. It sends nothing to the clusters themselves. */

import type { VNode } from 'preact';
import { CLUSTERS_PATH, type ClusterObject, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { failingOf, phaseOf } from '../../apiserver/tenants/conditions.ts';
import type { Access } from '../access.ts';
import { keyOf, liveList } from '../api/live.ts';
import { useSource } from '../api/subscription.ts';
import { dialog } from '../components/dialog.tsx';
import { NoMatch, Search, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { AGE_COLUMN, Table, type TableColumn } from '../components/table.tsx';
import { Expiry } from '../components/values.tsx';
import { bytes, count, plural } from '../format.ts';
import { href } from '../route.ts';
import { ActionMenu } from './actions.tsx';
import { CreateDialog } from './create.tsx';
import { Locations, ownerOf, Phase, placementOf } from './summary.tsx';

const locationsOf = (cluster: ClusterObject): string => placementOf(cluster).locations?.join(' ') ?? '';

const searchText = (cluster: ClusterObject): string =>
  [
    cluster.metadata.name,
    phaseOf(cluster),
    failingOf(cluster),
    versionOf(cluster),
    locationsOf(cluster),
    ownerOf(cluster),
    ...Object.entries(cluster.metadata.labels ?? {})
      .filter(([name]) => !name.startsWith('tenancy.gunwale.dev/'))
      .map(([name, value]) => `${name}=${value}`),
  ].join(' ');

const COLUMNS: TableColumn<ClusterObject>[] = [
  {
    title: 'Name',
    class: 'name',
    order: ({ metadata }) => metadata.name,
    cell: ({ metadata: { name } }) => <a href={href(['clusters', name])}>{name}</a>,
  },
  {
    title: 'State',
    order: (cluster) => `${phaseOf(cluster)} ${failingOf(cluster) ?? ''}`,
    cell: (cluster) => <Phase cluster={cluster} />,
  },
  { title: 'Version', class: 'optional', order: (cluster) => versionOf(cluster) ?? '', cell: versionOf },
  { title: 'Locations', class: 'optional', order: locationsOf, cell: (cluster) => <Locations cluster={cluster} /> },
  {
    title: 'Replicas',
    class: 'number optional',
    order: (cluster) => placementOf(cluster).replicas ?? 0,
    cell: (cluster) => placementOf(cluster).replicas,
  },
  {
    title: 'Size',
    class: 'number optional',
    order: ({ status }) => status?.sizeBytes ?? 0,
    cell: ({ status }) => (status?.sizeBytes === undefined ? '–' : bytes(status.sizeBytes)),
  },
  {
    title: 'Expires',
    order: ({ status }) => (status?.expiresAt ? Date.parse(status.expiresAt) : Infinity),
    cell: ({ status }) => <Expiry time={status?.expiresAt} />,
  },
  { ...AGE_COLUMN, class: 'optional' },
];

export function ClusterList({ access }: { access: Access }): VNode {
  const state = useSource(() => liveList<ClusterObject>(access.own, CLUSTERS_PATH), [access]);
  const all = state.value?.items;
  const found = searched(all ?? [], searchText);
  const actions: TableColumn<ClusterObject> = {
    title: 'Actions',
    hideTitle: true,
    class: 'actions',
    cell: (cluster) => <ActionMenu access={access} cluster={cluster} />,
  };
  const create = (): void => {
    dialog.value = <CreateDialog access={access} />;
  };
  return (
    <>
      <div class="heading">
        <h1>Clusters</h1>
        <div class="buttons">
          <button type="button" class="primary" onClick={create}>
            Create cluster
          </button>
        </div>
      </div>
      <div class="toolbar">
        <Search label="Search clusters" />
        <span class="muted" role="status">
          {all && (found === all ? '' : `${count(found.length)} of `) + plural(all.length, 'cluster')}
        </span>
      </div>
      <Loaded
        state={state}
        forbidden="Ask the operator for permission to create or list clusters, or sign in to one cluster."
      >
        {({ items, truncated }) => (
          <>
            {truncated && <Truncated advice="Use gunwale cluster list for all." />}
            {items.length === 0 ? (
              <Notice title="You have no clusters yet" command="gunwale cluster create my-cluster --ttl 2h">
                Choose Create cluster, or run this command.
              </Notice>
            ) : found.length === 0 ? (
              <NoMatch />
            ) : (
              <Table label="Clusters" items={found} columns={[...COLUMNS, actions]} keyOf={keyOf} />
            )}
          </>
        )}
      </Loaded>
    </>
  );
}
