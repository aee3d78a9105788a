/** Reads the deployment's settings from the Worker's bindings. */

import { isRootKeyRing } from '../apiserver/tenants/root-key.ts';
import { SYSTEM_TENANT } from '../apiserver/tenants/settings.ts';
import type { SettingsSource } from '../apiserver/tenants/settings-source.ts';
import { storedSource } from '../apiserver/tenants/stored-source.ts';
import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import type { SideGroups } from '../keyspace/admin/side-groups.ts';
import type { ShardedTenant } from '../keyspace/routing/tenant-routes.ts';
import type { KeyspaceView } from '../keyspace/shared/view.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { withCause } from '../machinery/status/server-causes.ts';
import { serviceUnavailable } from '../machinery/status/status.ts';
import type { Bindings } from '../protocol/bindings.ts';
import type { CreationRecord } from '../protocol/groups/creation.ts';
import { firstMembers, type Placement, parsePlacement } from '../protocol/groups/placement.ts';
import type { ShutdownMessage } from '../util/shutdown.ts';
import { bindingSource } from './binding-source.ts';
import type { Call } from './call.ts';

/** Runs the API server of each cluster in an isolate of its own. */
export interface Isolates {
  /** `isStopped` is asked while the response streams. `owner` is the cluster's, according to `system`. */
  serve(
    tenant: RoutedTenant,
    environment: Environment,
    call: Call,
    isStopped: () => Promise<boolean>,
    owner?: string,
  ): Promise<Response>;
  reportMetrics(ref: TenantRef): Promise<void>;
  shutDown(message: ShutdownMessage): Promise<void>;
}

/** What the router knows of a tenant, and learns from its responses. */
export interface RoutedTenant {
  readonly ref: TenantRef;
  deleted: boolean;
  doubts: number;
}

/** What a deployment runs on. Tests replace the storage. */
export interface Platform {
  env: Bindings;
  keep(work: Promise<unknown>): void;
  connect(tenant: ShardedTenant): () => KeyspaceView;
  /** Erases a tenant's Durable Objects. */
  purge(ref: TenantRef, lost?: readonly number[]): Promise<void>;
  /** Absent: those of the bindings. */
  sideGroups?: SideGroups;
  creations?: CreationRecord;
  /** Absent: all clusters share this isolate. */
  isolates?: Isolates | undefined;
}

export interface Environment {
  source: SettingsSource;
  /** Undefined only with `GUNWALE_CONFIG`. */
  rootKey: string | undefined;
  baseHost: string;
  ingressDomain: string | undefined;
  defaultRef: TenantRef;
  systemRef: TenantRef;
}

/** `text`: of `GUNWALE_CONFIG`. Throws 503 if it is invalid. */
export const settingsSourceOf = (text: string | undefined): SettingsSource =>
  text ? bindingSource(text) : storedSource;

export const ingressDomainOf = (env: Bindings): string | undefined =>
  env.GUNWALE_INGRESS_DOMAIN?.trim().toLowerCase() || undefined;

/** Throws 503 if it is missing or invalid. */
export function requireRootKey(env: Bindings): string {
  const rootKey = env.GUNWALE_ROOT_KEY?.trim();
  if (!rootKey) {
    const remedy = env.GUNWALE_CONFIG
      ? 'run "gunwale deploy --enable-clusters", or upload it with "wrangler secret put GUNWALE_ROOT_KEY"'
      : 'run "gunwale deploy" to set it up';
    throw withCause(
      'RootKeyMissing',
      serviceUnavailable(`This Worker has no root key (secret GUNWALE_ROOT_KEY): ${remedy}.`),
    );
  }
  if (!isRootKeyRing(rootKey))
    throw serviceUnavailable(
      'GUNWALE_ROOT_KEY is not a root key: upload the one that "gunwale deploy" saved with "wrangler secret put GUNWALE_ROOT_KEY".',
    );
  return rootKey;
}

function readPlacement(text: string | undefined, replicas: number | undefined): Placement {
  if (text === undefined && replicas !== undefined)
    return { replicas: replicas === 1 || replicas === 5 ? replicas : 3, locations: ['wnam'] };
  if (text === undefined)
    throw serviceUnavailable('This Worker has no GUNWALE_PLACEMENT: run "gunwale deploy" to set it.');
  try {
    return parsePlacement(text);
  } catch (error) {
    throw serviceUnavailable(`${(error as Error).message}: run "gunwale deploy" to set it.`);
  }
}

/** Throws 503 if a binding is missing or invalid. */
export function readEnvironment(env: Bindings): Environment {
  const source = settingsSourceOf(env.GUNWALE_CONFIG);
  const { uid, name, replicas } = source.defaultTenant;
  const hasKey = source.of(uid).needsRecord || isRootKeyRing(env.GUNWALE_ROOT_KEY ?? '');
  const rootKey = hasKey ? requireRootKey(env) : undefined;
  const local = JSON.parse(env.GUNWALE_SYSTEM ?? '{}') as { replicas?: number; members?: number[] };
  const placement = readPlacement(env.GUNWALE_PLACEMENT, replicas && (local.replicas ?? replicas.length));
  const members = firstMembers(placement);
  if (rootKey !== undefined && (uid === SYSTEM_TENANT || name === SYSTEM_TENANT))
    throw serviceUnavailable('GUNWALE_CONFIG calls its tenant "system", which is reserved: remove GUNWALE_ROOT_KEY.');
  return {
    source,
    rootKey,
    baseHost: env.GUNWALE_HOST?.toLowerCase() || 'localhost',
    ingressDomain: ingressDomainOf(env),
    defaultRef: { name: 'default', uid: uid as TenantUid, placement, members: replicas ?? members },
    systemRef: { name: 'system', uid: SYSTEM_TENANT, placement, members: local.members ?? members },
  };
}
