/** `clusters/system/hosts`: issues the credential of a node host. */
import * as v from 'valibot';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { CLUSTER_NAME, CLUSTER_RESOURCE } from '../../apiserver/tenants/cluster-resource.ts';
import { type HostGrant, hostUser } from '../../apiserver/tenants/node-hosts.ts';
import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { badRequest, notFound } from '../../machinery/status/status.ts';
import { identityName, issueFor, lifetimeSchema } from '../credentials/subresources.ts';
import { annotatedOwner, readCluster } from '../lifecycle/objects.ts';
import type { Subresource } from '../operations.ts';

/** Every isolate that serves `system` holds the grant. */
const MAX_ENTRIES = 64;
const MAX_OWNER_LENGTH = 256;

const label = v.pipe(v.string(), v.regex(CLUSTER_NAME, 'must be up to 63 lowercase letters, digits and inner hyphens'));
const owner = v.pipe(
  identityName,
  v.maxLength(MAX_OWNER_LENGTH),
  v.check((text) => !text.slice(0, -1).includes('*'), 'may have a * only at its end'),
);
const entries = (item: v.GenericSchema<string>): v.GenericSchema<string[] | undefined, string[]> =>
  v.optional(v.pipe(v.array(item), v.maxLength(MAX_ENTRIES, `at most ${MAX_ENTRIES} are allowed`)), []);

const requestSchema = v.strictObject({
  name: label,
  owners: entries(owner),
  clusters: entries(label),
  expirationSeconds: lifetimeSchema,
});

async function withOwner({ system }: Deployment, name: string): Promise<HostGrant['clusters'][number]> {
  const cluster = await readCluster(system.keyspace(), name);
  if (cluster === undefined) throw notFound(CLUSTER_RESOURCE, name);
  return { name, owner: annotatedOwner(cluster) ?? '' };
}

export const hosts: Subresource = {
  async POST(call) {
    if (call.cluster.metadata.name !== 'system') throw badRequest('node hosts belong to cluster "system"');
    const { name, owners, clusters, expirationSeconds } = await readJson(call.request, requestSchema);
    if (owners.length + clusters.length === 0) throw badRequest('name the owners or clusters that the host serves');
    const host = { name, owners, clusters: await Promise.all(clusters.map((one) => withOwner(call.deployment, one))) };
    return respondJson(await issueFor(call, { user: hostUser(name), groups: [], host }, expirationSeconds), 201);
  },
};
