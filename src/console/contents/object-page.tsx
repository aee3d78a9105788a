/** One object: its YAML and events, a workload's pods, a pod's logs, a route's URLs. */

import type { VNode } from 'preact';
import type { KubeObject } from '../../machinery/api/object.ts';
import { selectorString } from '../../machinery/printers/format.ts';
import type { Access } from '../access.ts';
import type { Api } from '../api/client.ts';
import { fieldTerm, liveObject } from '../api/live.ts';
import {
  collectionPath,
  core,
  isCore,
  listHref,
  objectHref,
  qualifiedName,
  type ResourceType,
} from '../api/resources.ts';
import { useSource } from '../api/subscription.ts';
import { Command, commandLine, flag } from '../components/command.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { Tabs } from '../components/tabs.tsx';
import { param } from '../route.ts';
import { Events } from './events.tsx';
import { PodHealth, WorkloadHealth } from './health.tsx';
import { ServedUrls, servedKindOf } from './ingresses.tsx';
import { Logs, type Pod } from './logs.tsx';
import { ResourceTable } from './resource-table.tsx';
import { WORKLOADS, type Workload } from './rollout.ts';
import { YamlView } from './yaml-view.tsx';

const PODS = { ...core('pods'), namespaced: true };
const VIEWS = { pods: 'Pods', logs: 'Logs', yaml: 'YAML', events: 'Events' };

interface Props {
  access: Access;
  api: Api;
  type: ResourceType;
  namespace: string;
  name: string;
}

export function ObjectPage(props: Props): VNode {
  const { api, type, name } = props;
  const namespace = props.namespace || (type.namespaced ? 'default' : '');
  const state = useSource(() => liveObject<KubeObject>(api, collectionPath(type, namespace), name), [api]);
  const list = listHref(api, type, { namespace });
  return (
    <>
      <div class="subheading">
        <h2>
          <a href={list}>{type.kind}</a> <span class="muted">/ {namespace && `${namespace} / `}</span>
          {name}
        </h2>
      </div>
      <Loaded state={state}>
        {(object) =>
          object === null ? (
            <Notice title={`This ${type.kind} does not exist`}>
              It may have been deleted, and appears here if it is created again. <a href={list}>See the others</a>.
            </Notice>
          ) : (
            <Views key={object.metadata.uid} {...props} namespace={namespace} object={object} />
          )
        }
      </Loaded>
    </>
  );
}

function Views({ access, api, type, namespace, name, object }: Props & { object: KubeObject }): VNode {
  const kind = WORKLOADS.find((one) => qualifiedName(one) === qualifiedName(type))?.kind;
  const served = servedKindOf(type);
  const workload = object as unknown as Workload;
  const first = kind ? (['pods'] as const) : isCore(type, 'pods') ? (['logs'] as const) : [];
  const views = [...first, 'yaml', 'events'] as const;
  const view = views.find((one) => one === param('view')) ?? views[0];
  const tabs = views.map((id) => ({ id, label: VIEWS[id], href: objectHref(api, type, object.metadata, id) }));
  // A kubelet's events name its node by name and not by uid.
  const fieldSelector = [fieldTerm('involvedObject.kind', type.kind), fieldTerm('involvedObject.name', name)].join();
  return (
    <>
      {kind && <WorkloadHealth api={api} kind={kind} workload={workload} />}
      {isCore(type, 'pods') && <PodHealth pod={object} />}
      {served && <ServedUrls access={access} api={api} kind={served} namespace={namespace} object={object} />}
      <div class="toolbar">
        <Tabs label="View" style="segments" tabs={tabs} current={view!} />
        {view === 'yaml' && (
          <Command
            text={commandLine(
              'kubectl',
              'get',
              `${qualifiedName(type)}/${name}`,
              ...flag('-n', namespace),
              '-o',
              'yaml',
            )}
          />
        )}
      </div>
      {view === 'pods' && (
        <ResourceTable
          api={api}
          type={PODS}
          namespace={namespace}
          labelSelector={selectorString(workload.spec.selector)}
        />
      )}
      {view === 'logs' && <Logs api={api} pod={object as unknown as Pod} />}
      {view === 'yaml' && <YamlView type={type} object={object} />}
      {view === 'events' && <Events api={api} namespace={namespace} fieldSelector={fieldSelector} />}
    </>
  );
}
