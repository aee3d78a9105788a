/** A cluster whose settings and keys are stored in its `main` shard. Only the operator creates it. */
import { waitUntil } from 'cloudflare:workers';
import { keyspaceClient } from '../keyspace/client.ts';
import { currentPolicy, policyFor } from '../policy/bundle.ts';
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

/** A 401 may come from outdated settings, but checking wakes the replicas, so an isolate limits how often it checks. */
const CHECK_BURST = 10;
const CHECK_INTERVAL_MS = 60_000;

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

export function storedCluster(env: Bindings): Cluster {
  const { rootKey, placement } = readBindings(env);
  const keyspace = keyspaceClient(env, { ...tenantAt(placement), create: false }, waitUntil);
  const creatingKeyspace = keyspaceClient(env, tenantAt(placement), waitUntil);
  let latest: { revision: Revision; server: Server } | undefined;
  let checkedUntil = 0;

  async function serverBy(policy: typeof policyFor): Promise<Server> {
    const record = (await policy(DEFAULT_TENANT, keyspace()).catch(ifAbsent))?.settings;
    if (record === undefined)
      throw serviceUnavailable('The cluster has not been created yet: run "gunwale deploy" to create it.');
    const revision = record.modRevision;
    if (latest !== undefined && latest.revision >= revision) return latest.server;
    const config = await configOf(await decryptSettings(record.value, rootKey), rootKey);
    // A concurrent request may have built the server meanwhile.
    if (latest === undefined || latest.revision < revision)
      latest = { revision, server: createServer(env, { config, keyspace, settingsRevision: revision }) };
    return latest.server;
  }

  function mayCheck(): boolean {
    const next = Math.max(checkedUntil, Date.now() - CHECK_BURST * CHECK_INTERVAL_MS) + CHECK_INTERVAL_MS;
    if (next > Date.now()) return false;
    checkedUntil = next;
    return true;
  }

  return {
    tenant: DEFAULT_TENANT,
    keyspace,
    currentServer: () => serverBy(currentPolicy),
    async fetch(original) {
      const server = await serverBy(latest === undefined ? currentPolicy : policyFor);
      const request = new ReplayableRequest(original);
      const response = await server.fetch(request);
      // These two are what outdated settings cause; see `RequestPolicy.pinSettings`.
      if (response.status !== 401 && response.status !== 429) return response;
      const newer = await serverBy(response.status === 401 && mayCheck() ? currentPolicy : policyFor).catch(
        () => server,
      );
      return newer !== server && request.canReplay ? newer.fetch(request) : response;
    },
    manage: (request) => serveCluster(request, { rootKey, placement, keyspace, creatingKeyspace }),
  };
}
