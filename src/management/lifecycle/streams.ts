import { Tunnels } from '../../apiserver/nodes/tunnel.ts';
import { closeEgressCalls } from '../../apiserver/outbound/index.ts';
import { AGENTS_PREFIX, type NodeAgent, parseAgent } from '../../apiserver/policy/node-agents.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';

/** Needs neither a quorum nor the compiled policy. */
async function agentsOf(tenant: Tenant): Promise<NodeAgent[]> {
  const agents: NodeAgent[] = [];
  for (let after: string | undefined, more = true; more;) {
    const page = await tenant
      .view()
      .passive.records.list({
        prefix: AGENTS_PREFIX,
        limit: 0,
        consistency: { type: 'linearizable' },
        ...(after && { after }),
      })
      .catch(ifAbsent);
    agents.push(...(page?.records.map(parseAgent) ?? []));
    [after, more] = [page?.records.at(-1)?.key, page?.more === true];
  }
  return agents;
}

/** Closes tunnels, exec sessions, logs and proxied responses. Throws if a tunnel may still be open. */
export async function closeStreams({ env }: Deployment, tenant: Tenant, reason: string): Promise<void> {
  const { uid } = tenant.ref;
  const closeTunnels = async (): Promise<string[]> => new Tunnels(env, uid).disconnect(await agentsOf(tenant), reason);
  const [missed] = await Promise.all([closeTunnels(), closeEgressCalls(env, uid)]);
  if (missed.length > 0) throw new Error(`the tunnels of these nodes could not be closed: ${missed.join(', ')}`);
}
