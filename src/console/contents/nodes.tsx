/** Nodes, with the tunnels of those that joined through an agent. */
import type { VNode } from 'preact';
import { NODES_PATH, type NodeInfo, type NodeList } from '../../apiserver/tenants/nodes.ts';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import type { Api } from '../api/client.ts';
import { type LiveList, liveList } from '../api/live.ts';
import { collectionPath, core, objectHref } from '../api/resources.ts';
import { polled, useSource } from '../api/subscription.ts';
import { commandLine } from '../components/command.tsx';
import { NoMatch, Search, searched, Truncated } from '../components/search.tsx';
import { Loaded, Notice } from '../components/states.tsx';
import { Table, type TableColumn } from '../components/table.tsx';
import { Age, Badge, type Tone } from '../components/values.tsx';
import type { Condition } from './rollout.ts';

const NODES = core('nodes');
/** Each poll is one billed request per agent. */
const POLL_MS = 10_000;

interface KubeNode {
  metadata: ObjectMeta;
  spec?: { unschedulable?: boolean };
  status?: { conditions?: Condition[]; nodeInfo?: { kubeletVersion?: string } };
}

/** An agent may have joined before its kubelet has registered. */
interface Entry {
  name: string;
  node: KubeNode | undefined;
  agent: NodeInfo | undefined;
}

const nameOf = ({ name }: Entry): string => name;

function statusOf({ node }: Entry): [string, Tone] {
  if (node === undefined) return ['Not registered', 'warn'];
  if (node.status?.conditions?.find(({ type }) => type === 'Ready')?.status !== 'True') return ['Not ready', 'bad'];
  return node.spec?.unschedulable ? ['Cordoned', 'warn'] : ['Ready', 'good'];
}

function tunnelOf({ agent }: Entry): [string, Tone] {
  if (agent === undefined) return ['No agent', 'plain'];
  if (agent.expiresAt === undefined) return ['Revoked or expired', 'bad'];
  if (agent.tunnel === undefined) return ['Unknown', 'warn'];
  return agent.tunnel.connected ? ['Connected', 'good'] : ['Disconnected', 'bad'];
}

const badgeColumn = (title: string, read: (entry: Entry) => [string, Tone]): TableColumn<Entry> => ({
  title,
  order: (entry) => read(entry)[0],
  cell: (entry) => <Badge tone={read(entry)[1]}>{read(entry)[0]}</Badge>,
});

const TUNNEL_COLUMNS: TableColumn<Entry>[] = [
  badgeColumn('Tunnel', tunnelOf),
  { title: 'Connected for', class: 'optional', cell: ({ agent }) => <Age time={agent?.tunnel?.connectedAt} /> },
  { title: 'Service traffic', class: 'optional', cell: ({ agent }) => agent && (agent.serviceTraffic ? 'Yes' : 'No') },
];

export function Nodes({ api }: { api: Api }): VNode {
  const nodes = useSource(() => liveList<KubeNode>(api, collectionPath(NODES)), [api]);
  const agents = useSource(() => polled(POLL_MS, (signal) => api.json<NodeList>(NODES_PATH, { signal })), [api]);
  const columns: TableColumn<Entry>[] = [
    {
      title: 'Name',
      class: 'name',
      order: nameOf,
      cell: ({ name, node }) => (node ? <a href={objectHref(api, NODES, node.metadata)}>{name}</a> : name),
    },
    badgeColumn('Status', statusOf),
    ...(agents.value ? TUNNEL_COLUMNS : []),
    { title: 'Kubelet', class: 'optional', cell: ({ node }) => node?.status?.nodeInfo?.kubeletVersion },
    { title: 'Age', class: 'optional', cell: ({ node }) => <Age time={node?.metadata.creationTimestamp} /> },
  ];
  const table = ({ items, truncated }: LiveList<KubeNode>): VNode => {
    const nodeOf = new Map(items.map((node) => [node.metadata.name!, node]));
    const agentOf = new Map(agents.value?.items.map((agent) => [agent.name, agent]));
    const names = [...new Set([...nodeOf.keys(), ...agentOf.keys()])];
    const entries = names.map((name): Entry => ({ name, node: nodeOf.get(name), agent: agentOf.get(name) }));
    const found = searched(entries, (entry) => `${entry.name} ${statusOf(entry)[0]} ${tunnelOf(entry)[0]}`);
    if (api.cluster === 'system')
      return <Notice title="This cluster takes no nodes">It manages the other clusters. Choose one of those.</Notice>;
    if (entries.length === 0)
      return (
        <Notice title="No nodes" command={commandLine('gunwale', 'node', 'token', api.cluster)}>
          Pods stay pending until there is one. This command prints what to run on a machine to join it.
        </Notice>
      );
    return (
      <>
        {truncated && <Truncated advice="Use kubectl for all." />}
        {!agents.value && agents.error && <p class="banner warn">Tunnels are left out: {agents.error.message}</p>}
        {entries.some((entry) => tunnelOf(entry)[1] === 'bad') && (
          <p class="banner warn">
            Logs and exec fail on a node without a tunnel. Check its agent, or join it again if it was revoked.
          </p>
        )}
        {found.length === 0 ? <NoMatch /> : <Table label="Nodes" items={found} columns={columns} keyOf={nameOf} />}
      </>
    );
  };
  return (
    <>
      <div class="toolbar">
        <Search label="Search nodes" />
      </div>
      <Loaded state={nodes}>{table}</Loaded>
    </>
  );
}
