/** One cluster: its heading, its tabs and the page that is chosen. */

import type { VNode } from 'preact';
import { CLUSTERS_PATH, type ClusterObject, isReady } from '../apiserver/tenants/cluster-resource.ts';
import { failureOf, isSettled, progressOf } from '../apiserver/tenants/conditions.ts';
import type { Access } from './access.ts';
import type { Api } from './api/client.ts';
import { liveObject } from './api/live.ts';
import { core, listHref } from './api/resources.ts';
import { useSource } from './api/subscription.ts';
import { ActionButtons } from './clusters/actions.tsx';
import { Credentials } from './clusters/credentials.tsx';
import { Facts, Phase } from './clusters/summary.tsx';
import { ServedVersion } from './clusters/version.tsx';
import { Loaded, Notice } from './components/states.tsx';
import { type Tab, Tabs } from './components/tabs.tsx';
import { Expiry } from './components/values.tsx';
import { EventsPage } from './contents/events.tsx';
import { INGRESSES, servedKindOf } from './contents/ingresses.tsx';
import { Nodes } from './contents/nodes.tsx';
import { OverviewPage } from './contents/overview.tsx';
import { ResourceIndex } from './contents/resource-index.tsx';
import { ResourcePage } from './contents/resource-page.tsx';
import { WORKLOADS } from './contents/rollout.ts';
import { Workloads } from './contents/workloads.tsx';
import { ReplicasPage } from './replicas/page.tsx';
import { href, param } from './route.ts';

interface Props {
  access: Access;
  name: string;
  /** What follows the cluster's name in the route. */
  path: string[];
}

export function ClusterPage(props: Props): VNode {
  const { system } = props.access;
  if (system !== undefined) return <ManagedCluster {...props} system={system} />;
  const { expiresAt } = props.access.session;
  return (
    <>
      <div class="heading">
        <h1>{props.name}</h1>
        <ServedVersion api={props.access.own} />
        {expiresAt && (
          <span class="muted end">
            Your session ends <Expiry time={expiresAt} />
          </span>
        )}
      </div>
      <Sections {...props} />
    </>
  );
}

function ManagedCluster({ system, ...props }: Props & { system: Api }): VNode {
  const { access, name } = props;
  const state = useSource(() => liveObject<ClusterObject>(system, CLUSTERS_PATH, name), [system, name]);
  const { value: cluster } = state;
  return (
    <>
      <a class="back" href={href(['clusters'])}>
        All clusters
      </a>
      <div class="heading">
        <h1>{name}</h1>
        {cluster && <Phase cluster={cluster} />}
        {cluster && <ActionButtons access={access} cluster={cluster} />}
      </div>
      {cluster && <Facts cluster={cluster} />}
      <Loaded state={state}>
        {(found) => (found === null ? <Gone /> : <Managed key={found.metadata.uid} {...props} cluster={found} />)}
      </Loaded>
    </>
  );
}

function Gone(): VNode {
  return (
    <Notice title="This cluster does not exist">
      It may have expired or been deleted, or it belongs to someone else. <a href="#/">See your clusters</a>.
    </Notice>
  );
}

function Managed({ cluster, ...props }: Props & { cluster: ClusterObject }): VNode {
  const failure = failureOf(cluster);
  if (cluster.metadata.deletionTimestamp)
    return (
      <Notice title="This cluster is being deleted" detail={failure}>
        Its name is free again once every replica has erased its storage.
      </Notice>
    );
  if (!isReady(cluster))
    return (
      <Notice title="This cluster is being created" detail={progressOf(cluster)}>
        {failure
          ? 'The controller keeps trying. Fix the cause, or delete the cluster.'
          : 'It appears here when it is ready.'}
      </Notice>
    );
  return (
    <>
      {!isSettled(cluster) && (
        <p class={`banner ${failure ? 'bad' : 'info'}`} role="status">
          {failure ? 'A change has failed and is being retried' : 'A change is in progress'}: {progressOf(cluster)}
        </p>
      )}
      <Sections {...props} />
    </>
  );
}

function Sections({ access, name, path }: Props): VNode {
  const api = access.cluster(name);
  const [section = 'overview', group, version, resource, object] = path;
  const query = { namespace: param('namespace') };
  const tab = (id: string, label: string): Tab => ({ id, label, href: href(['clusters', name, id], query) });
  const tabs = [
    { id: 'overview', label: 'Overview', href: href(['clusters', name], query) },
    tab('workloads', 'Workloads'),
    { id: 'pods', label: 'Pods', href: listHref(api, core('pods'), query) },
    { id: 'ingresses', label: 'Ingresses', href: listHref(api, INGRESSES, query) },
    tab('events', 'Events'),
    tab('resources', 'Resources'),
    tab('nodes', 'Nodes'),
    tab('replicas', 'Replicas and cost'),
    ...(access.system ? [tab('credentials', 'Credentials')] : []),
  ];
  const isWorkload = object !== undefined && WORKLOADS.some((one) => one.group === group && one.resource === resource);
  const ownTab = group === 'core' && resource === 'pods' ? 'pods' : servedKindOf({ group, resource }) && 'ingresses';
  const current = ownTab ?? (isWorkload ? 'workloads' : section);
  const content = (): VNode => {
    if (section === 'overview') return <OverviewPage access={access} api={api} />;
    if (section === 'replicas') return <ReplicasPage access={access} name={name} />;
    if (section === 'workloads') return <Workloads api={api} />;
    if (section === 'events') return <EventsPage api={api} />;
    if (section === 'nodes') return <Nodes api={api} />;
    if (section === 'credentials' && access.system) return <Credentials system={access.system} name={name} />;
    if (section !== 'resources') return <Notice title="There is no such page">Choose one of the tabs above.</Notice>;
    if (!group || !version || !resource) return <ResourceIndex api={api} />;
    return (
      <ResourcePage
        access={access}
        api={api}
        group={group === 'core' ? '' : group}
        version={version}
        resource={resource}
        name={object}
      />
    );
  };
  return (
    <>
      <Tabs label="Cluster" tabs={tabs} current={current} />
      {content()}
    </>
  );
}
