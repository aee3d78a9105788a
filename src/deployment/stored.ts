/** A cluster whose settings and keys are stored in its `main` shard. Only the operator creates it. */
import { waitUntil } from 'cloudflare:workers';
import { keyspaceClient } from '../keyspace/client.ts';
import { unauthenticatedBudget } from '../keyspace/view.ts';
import { currentPolicy, passivePolicy, policyFor } from '../policy/bundle.ts';
import type { Bindings } from '../protocol/bindings.ts';
import type { Revision } from '../protocol/keyspace.ts';
import { type Placement, parsePlacement } from '../protocol/placement.ts';
import { ReplayableRequest } from '../request/replayable.ts';
import { serveCluster } from '../routes/cluster.ts';
import { createServer, type Server } from '../server.ts';
import { serviceUnavailable } from '../status/status.ts';
import { isRootKey } from '../tenants/root-key.ts';
import { configOf, DEFAULT_TENANT, decryptSettings, ifAbsent, tenantAt } from '../tenants/settings.ts';
import type { Cluster } from './cluster.ts';

function readBindings(env: Bindings): { rootKey: string; placement: Placement } {
  const rootKey = env.GUNWALE_ROOT_KEY?.trim();
  if (!rootKey)
    throw serviceUnavailable(
      'This Worker has no root key (secret GUNWALE_ROOT_KEY): run "gunwale deploy" to set it up.',
    );
  if (!isRootKey(rootKey))
    throw serviceUnavailable(
      'GUNWALE_ROOT_KEY is not a root key: upload the one that "gunwale deploy" saved with "wrangler secret put GUNWALE_ROOT_KEY".',
    );
  if (env.GUNWALE_PLACEMENT === undefined)
    throw serviceUnavailable('This Worker has no GUNWALE_PLACEMENT: run "gunwale deploy" to set it.');
  try {
    return { rootKey, placement: parsePlacement(env.GUNWALE_PLACEMENT) };
  } catch (error) {
    throw serviceUnavailable(`${(error as Error).message}: run "gunwale deploy" to set it.`);
  }
}

const notCreated = () => serviceUnavailable('The cluster has not been created yet: run "gunwale deploy" to create it.');

export function storedCluster(env: Bindings): Cluster {
  const { rootKey, placement } = readBindings(env);
  const keyspace = keyspaceClient(env, { ...tenantAt(placement), create: false }, waitUntil);
  const creatingKeyspace = keyspaceClient(env, tenantAt(placement), waitUntil);
  let latest: { revision: Revision; server: Server } | undefined;
  /** A 401 may come from outdated settings, but anyone can cause one. */
  const checks = unauthenticatedBudget();
  /** While there is no cluster, each look for it calls every replica. */
  const searches = unauthenticatedBudget();
  let absent = false;

  async function serverBy(policy: typeof policyFor): Promise<Server> {
    const record = (await policy(DEFAULT_TENANT, keyspace()).catch(ifAbsent))?.settings;
    absent = record === undefined;
    if (record === undefined) throw notCreated();
    const revision = record.modRevision;
    if (latest !== undefined && latest.revision >= revision) return latest.server;
    const config = await configOf(await decryptSettings(record.value, rootKey), rootKey);
    // A concurrent request may have built the server meanwhile.
    if (latest === undefined || latest.revision < revision)
      latest = { revision, server: createServer(env, { config, keyspace, settingsRevision: revision }) };
    return latest.server;
  }

  /** A cached or passive read may predate the cluster's creation, so only a quorum can say that there is none. */
  async function createdPolicy(...args: Parameters<typeof policyFor>): ReturnType<typeof policyFor> {
    const bundle = await policyFor(...args);
    return bundle.settings === undefined ? currentPolicy(...args) : bundle;
  }

  return {
    tenant: DEFAULT_TENANT,
    keyspace,
    currentServer: () => serverBy(currentPolicy),
    passiveServer: () => serverBy(passivePolicy),
    async fetch(original) {
      if (absent && !original.headers.get('authorization') && !searches.take(Date.now())) throw notCreated();
      const server = await serverBy(createdPolicy);
      const request = new ReplayableRequest(original);
      const response = await server.fetch(request);
      // These two are what outdated settings cause; see `RequestPolicy.pinSettings`.
      if (response.status !== 401 && response.status !== 429) return response;
      const newer = await serverBy(
        response.status === 401 && checks.take(Date.now()) ? passivePolicy : policyFor,
      ).catch(() => server);
      return newer !== server && request.canReplay ? newer.fetch(request) : response;
    },
    manage: (request) => serveCluster(request, { rootKey, placement, keyspace, creatingKeyspace }),
  };
}
