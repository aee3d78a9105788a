/** A cluster whose settings and keys are the `GUNWALE_CONFIG` binding. Its first request creates it. */
import { waitUntil } from 'cloudflare:workers';
import type { TenantUid } from '../api/identity.ts';
import { bootstrap, isBootstrapped } from '../bootstrap/index.ts';
import { type Config, parseConfig } from '../config/index.ts';
import type { FanOut } from '../context/fan-out.ts';
import { keyspaceClient } from '../keyspace/client.ts';
import { passiveOf } from '../keyspace/view.ts';
import type { Bindings } from '../protocol/bindings.ts';
import { createServer } from '../server.ts';
import { conflict, serviceUnavailable } from '../status/status.ts';
import { CLUSTERS } from '../tenants/management.ts';
import type { Cluster } from './cluster.ts';

/** Anyone can read the error, and parsers quote their input, so it names only the field. */
function readConfig(text: string): Config {
  try {
    return parseConfig(text);
  } catch (error) {
    const field = /^configuration: (\w+)[.:]/.exec((error as Error).message)?.[1];
    const cause = field === undefined ? 'is not a JSON object' : `has a missing or invalid field "${field}"`;
    throw serviceUnavailable(`GUNWALE_CONFIG ${cause}: correct it with "wrangler secret put GUNWALE_CONFIG".`);
  }
}

export function configuredCluster(env: Bindings, text: string, fanOut: FanOut | undefined): Cluster {
  const config = readConfig(text);
  const tenant = config.tenant.uid as TenantUid;
  const keyspace = keyspaceClient(env, config.tenant, waitUntil);
  const server = createServer(env, { config, keyspace, fanOut });
  let bootstrapped = false;
  return {
    tenant,
    keyspace,
    currentServer: async () => server,
    passiveServer: async () => server,
    async fetch(request) {
      try {
        bootstrapped ||= await isBootstrapped(passiveOf(keyspace()));
        if (!bootstrapped) await bootstrap(config, tenant, keyspace(), new Date());
        bootstrapped = true;
      } catch (error) {
        // The request continues and reports a missing quorum itself.
        console.error('bootstrap failed', error instanceof Error ? error.message : String(error));
      }
      return server.fetch(request);
    },
    async manage() {
      throw conflict(CLUSTERS, 'default', 'its settings come from GUNWALE_CONFIG; change them there');
    },
  };
}
