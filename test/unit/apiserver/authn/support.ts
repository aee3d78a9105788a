import { exportJWK, generateKeyPair } from 'jose';
import { enabledPlugins } from '../../../../src/apiserver/admission/plugins.ts';
import type { AuthenticationDeps } from '../../../../src/apiserver/authn/types.ts';
import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { RequestContext } from '../../../../src/apiserver/context/context.ts';
import { Metrics } from '../../../../src/apiserver/metrics/metrics.ts';
import { unreachable } from '../../../../src/apiserver/outbound/index.ts';
import { RequestPolicy } from '../../../../src/apiserver/policy/guard.ts';
import { createNamespace } from '../../../../src/apiserver/registry/create-namespace.ts';
import type { RequestInfo, TenantUid, UserInfo } from '../../../../src/machinery/api/identity.ts';
import { StatusError } from '../../../../src/machinery/status/status.ts';
import type { RecordMeta } from '../../../../src/protocol/storage/keyspace.ts';
import { usualChain } from '../../../support/authorizers.ts';
import { type MemoryKeyspace, memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const tenant = 'tenant-1' as TenantUid;
export const now = new Date('2026-11-29T12:00:00Z');

const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };

/** A configuration with one RSA key. */
export async function makeConfig(more: object = {}): Promise<Config> {
  const { privateKey } = await generateKeyPair('RS256', { extractable: true });
  const privateJwk = { ...(await exportJWK(privateKey)) };
  const base = {
    tenant: { uid: tenant, name: 'default', replicas: [1] },
    serviceAccountKeys: [{ kid: 'k1', privateJwk }],
  };
  return parseConfig(JSON.stringify({ ...base, ...more }));
}

/** Stores objects at keys as bare JSON. */
export async function store(
  keyspace: MemoryKeyspace,
  objects: Record<string, object>,
  terms: string[] = [],
): Promise<void> {
  const meta: RecordMeta = { labels: {}, fields: {}, terms, tag };
  const encoder = new TextEncoder();
  await keyspace.propose({
    conditions: [],
    operations: Object.entries(objects).map(([key, object]) => ({
      type: 'put',
      key,
      value: encoder.encode(JSON.stringify(object)),
      meta,
    })),
  });
}

export function makeDeps(
  config: Config,
  keyspace: MemoryKeyspace = memoryKeyspace(),
  at = now,
  more: Partial<AuthenticationDeps> = {},
): AuthenticationDeps {
  return {
    config,
    tenant,
    keyspace: viewOf(keyspace),
    now: () => at,
    outbound: unreachable,
    sleep: async () => {},
    path: '/api',
    ...more,
  };
}

export const infoOf = (more: Partial<RequestInfo>): RequestInfo => ({
  isResourceRequest: true,
  path: '/',
  verb: 'get',
  prefix: '',
  escapedPath: '',
  route: '',
  params: {},
  group: '',
  version: 'v1',
  namespace: '',
  resource: 'pods',
  subresource: '',
  name: '',
  fieldSelector: '',
  labelSelector: '',
  ...more,
});

export const userOf = (name: string, groups: string[] = ['system:authenticated']): UserInfo => ({
  name,
  groups,
  extra: {},
});

/** A request context over a keyspace, with a policy of its own tenant so that tests share no cache. */
export async function makeContext(
  keyspace: MemoryKeyspace,
  user: UserInfo,
  info: Partial<RequestInfo> = {},
): Promise<RequestContext> {
  const own = crypto.randomUUID() as TenantUid;
  const policy = await RequestPolicy.open(own, viewOf(keyspace), usualChain);
  const request = new Request('https://server/');
  const config = parseConfig(JSON.stringify({ tenant: { uid: own, name: 'default', replicas: [1] } }));
  const metrics = new Metrics(now);
  return {
    request,
    url: new URL(request.url),
    tenant: own,
    auditId: 'audit',
    info: infoOf(info),
    user,
    keyspace: policy.keyspace,
    policy,
    warnings: [],
    now: () => now,
    config,
    plugins: enabledPlugins(config),
    createNamespace,
    outbound: unreachable,
    admissionMetrics: metrics.admission,
    certificateMetrics: metrics.certificateRequests,
    observed: { queueMs: 0, mutatingMs: 0, validatingMs: 0, terminated: false, deprecated: false },
    sleep: async () => {},
    answered: () => {},
    listed: () => {},
    longRunning: () => () => {},
    watchEvents: () => {},
  };
}

/** The Status of a rejected promise. */
export async function statusOf(promise: Promise<unknown>): Promise<StatusError['status']> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof StatusError) return error.status;
    throw error;
  }
  throw new Error('expected a refusal');
}
