/** A deployment with users. `default` has an agent and an audit webhook, and `team` has simulated nodes. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { gunwale, mockServer, register, startAgent } from '../../support/agents.ts';
import type { Bundle } from '../rig/bundle.ts';
import { type Rig, startRig } from '../rig/rig.ts';
import { createCluster, type RigCluster } from '../rig/support/tenants.ts';
import type { Outage } from './plan.ts';

/** As often as an isolate tries, so that each event needs the queue. */
const REFUSALS = 3;

export interface Site {
  rig: Rig;
  team: RigCluster;
  outage: Outage;
  auditIds: Set<string>;
}

async function auditSettings(resources: AsyncDisposableStack, accepted: Set<string>): Promise<object> {
  let calls = 0;
  const webhook = createServer(async (request, response) => {
    const { items } = (await json(request)) as { items: { auditID: string }[] };
    if (++calls > REFUSALS) for (const { auditID } of items) accepted.add(auditID);
    response.writeHead(calls > REFUSALS ? 200 : 500).end();
  });
  resources.defer(() => webhook.close().closeAllConnections());
  await once(webhook.listen(0, '127.0.0.1'), 'listening');
  const rules = [{ level: 'Metadata', resources: [{ group: '', resources: ['podtemplates'] }] }];
  const connection = { server: `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/` };
  return {
    auditPolicy: JSON.stringify({
      apiVersion: 'audit.k8s.io/v1',
      kind: 'Policy',
      omitStages: ['RequestReceived'],
      rules,
    }),
    auditWebhook: { connection, maxWaitMilliseconds: 50, initialBackoffMilliseconds: 10 },
  };
}

/** The node's tunnel is created in the region that will fail, and its agent then connects from another. */
async function joinNode(resources: AsyncDisposableStack, rig: Rig, { region, survivor }: Outage): Promise<void> {
  rig.pin(region);
  const { stdout } = await gunwale(rig, 'node', 'token', 'default');
  const agent = await startAgent(resources, [...stdout.trim().split(' ').slice(1), '--node-name', 'node']);
  const kubelet = await mockServer(
    resources,
    { ca: readFileSync(join(agent.dir, 'ca.crt')) },
    (_, response) => response.end(),
    (socket) => socket.send(Buffer.from('\x01output')),
  );
  await register(rig, agent, 'node', kubelet.port);
  rig.pin(survivor);
  await rig.restart(rig.objects().find(({ className }) => className === 'Tunnel')!.name);
}

export async function openSite(resources: AsyncDisposableStack, outage: Outage, bundle: Bundle): Promise<Site> {
  const auditIds = new Set<string>();
  const rig = await startRig({ versions: { bundle }, settings: await auditSettings(resources, auditIds) });
  resources.defer(() => rig.stop());
  const team = await createCluster(rig, 'team', {
    settings: { simulatedNodes: 2 },
    ...(outage.shards.length > 0 && { shards: outage.shards }),
  });
  await joinNode(resources, rig, outage);
  await rig.configure({ rtt: 100 });
  return { rig, team, outage, auditIds };
}
