/**
 * A cluster with `spec.nodes`, while each part of a deployment of release 0.4.0 is upgraded and rolled back. The host is a
 * mock, and the node has that release's agent. test/containers/upgrade.slow.ts does the same with real containers.
 */
import { expect, test } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import { conditionOf, NODES_READY } from '../../src/apiserver/tenants/conditions.ts';
import { type HostPlan, hostUser, type NodeReport } from '../../src/apiserver/tenants/node-hosts.ts';
import { AGENT_PATH } from '../../src/protocol/services/tunnel.ts';
import { gunwale, startAgent, throughAgent } from '../support/agents.ts';
import { backend, createIngress, startPod, Visitor } from '../support/ingress.ts';
import { RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { startRig } from './rig/rig.ts';
import { keepWatching, switchObjects, versionsWith } from './rig/support/rolling.ts';
import { clusterClient, createCluster, systemOf } from './rig/support/tenants.ts';

const [RELEASED, CURRENT] = [0, 1];
const HOST = '/gunwale/v1/host';
const TEAM = `${CLUSTERS_PATH}/team`;

test('nodes keep their host, credentials and tunnels, and others join and leave, with watches open', async () => {
  await using resources = new AsyncDisposableStack();
  const versions = await versionsWith(RELEASE_0_4_0);
  const options = { versions, isolates: 2, rtt: 2, ingressDomain: 'ingress.localhost' };
  const rig = resources.adopt(await startRig(options), (started) => started.stop());
  const [system, team] = [systemOf(rig), await createCluster(rig, 'team', { settings: { ingress: 'public' } })];
  const grant = { name: 'build', owners: [], clusters: ['team'], expirationSeconds: 86_400 };
  const { token } = await system.json<{ token: string }>(`${CLUSTERS_PATH}/system/hosts`, { body: grant });
  const host = clusterClient(rig, 'system', token);

  let reports: NodeReport[] = [];
  /** Asks for nodes, which the host then reports as ready. */
  async function scale(nodes: number, isolate: number): Promise<void> {
    await system.json(TEAM, { isolate, method: 'PATCH', body: { spec: { nodes } } });
    const sync = async (): Promise<unknown[]> => {
      const plan = await host.json<HostPlan>(`${HOST}/sync`, { isolate, body: { id: 'a', capacity: 2, reports } });
      const planned = plan.clusters.map(({ nodes }) => nodes);
      if (reports.length > 0) expect(planned, 'the host keeps its first node').toEqual([expect.toBeOneOf([1, 2])]);
      reports = plan.clusters.map(({ uid, nodes, version }) => ({ uid, nodes, version, state: 'Ready', message: '' }));
      const cluster = await system.json<ClusterObject>(TEAM, { isolate: 1 - isolate });
      return [planned, cluster.status?.nodes, conditionOf(cluster, NODES_READY)?.status];
    };
    await expect.poll(sync).toEqual([[nodes], nodes, 'True']);
  }
  const joinToken = async (node: number, isolate: number): Promise<string> => {
    const body = { id: 'a', cluster: 'team', uid: team.object.metadata.uid, node };
    return (await host.json<{ token: string }>(`${HOST}/token`, { isolate, body })).token;
  };
  const statusesOf = (token: string): Promise<number[]> =>
    Promise.all(
      [RELEASED, CURRENT].map(async (isolate) => (await team.fetch('/api/v1/services', { token, isolate })).status),
    );

  await scale(1, RELEASED);
  // The command names the server and its CA.
  const command = (await gunwale(rig, 'node', 'token', 'team', '--node=gunwale-1')).stdout.trim().split(' ').slice(1);
  command[command.indexOf('--token') + 1] = await joinToken(1, RELEASED);
  const agent = await startAgent(resources, command, undefined, releaseFolder(RELEASE_0_4_0));
  await startPod(resources, team, { name: 'web', node: 'gunwale-1' });
  const [url] = await createIngress(team, 'web', { defaultBackend: backend('web') });

  await rig.switchVersion(`worker-${CURRENT}`, 'current');
  const expectWatched = await keepWatching(team);
  for (const version of ['current', 'released'])
    for (const objects of ['^system$', '^system/main/', `^${team.uid}$`, `^${team.uid}/main/`, '/tunnel/']) {
      await switchObjects(rig, new RegExp(objects), version);
      for (const isolate of [RELEASED, CURRENT]) {
        await scale(2, isolate);
        const join = { isolate: 1 - isolate, token: await joinToken(2, isolate), body: { name: 'gunwale-2' } };
        const second = await team.json<{ token: string }>(`${AGENT_PATH}/join`, join);
        expect(await statusesOf(second.token)).toEqual([200, 200]);
        await scale(1, 1 - isolate);
        expect(await statusesOf(second.token)).toEqual([401, 401]);

        expect((await throughAgent(agent, '/api/v1/nodes/gunwale-1', { token: agent.token() })).status).toBe(200);
        const headers = { 'x-edge-isolate': String(isolate) };
        await expect.poll(() => new Visitor(rig.ca).page(url, { headers })).toMatch(/^200.*"pod":"web"/);
        await expectWatched();
      }
    }

  expect(await statusesOf(agent.token())).toEqual([200, 200]);
  await system.json(`${CLUSTERS_PATH}/system/credentials?user=${hostUser('build')}`, {
    method: 'DELETE',
    isolate: CURRENT,
  });
  expect(await statusesOf(agent.token())).toEqual([401, 401]);
}, 900_000);
