/** `gunwale credential`: prints an ExecCredential. Only `system` sees the provider's token, never a cluster. */
import * as v from 'valibot';
import { type CredentialRequest, MAX_LOGIN_SECONDS, type NewCredential } from '../../apiserver/tenants/credentials.ts';
import { duration } from '../../local/options.ts';
import { UsageError } from '../../local/usage.ts';
import { Client, hasStatus } from '../shared/client.ts';
import { EXEC_API_VERSION } from '../shared/exec-plugin.ts';
import { clusterPath } from '../shared/management.ts';
import { printAs } from '../shared/output.ts';
import { clusterAt, clusterUrl } from '../shared/target.ts';
import { isFresh, renewalTime, type Token } from './cache.ts';
import type { PluginFlags } from './flags.ts';
import { type Identity, identityOf } from './identity.ts';

const CHECK_MS = 5000;

const text = v.nullish(v.string(), '');
const clusterSchema = v.object({
  server: v.string(),
  'certificate-authority-data': text,
  'tls-server-name': text,
  'proxy-url': text,
});
const execInfoSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    apiVersion: v.optional(v.string(), EXEC_API_VERSION),
    spec: v.nullish(v.object({ cluster: v.nullish(clusterSchema) })),
  }),
);

/** Where the token will be sent. Not every client says so. */
type Destination = v.InferOutput<typeof clusterSchema> | undefined;

export async function printCredential(flags: PluginFlags): Promise<void> {
  const info = v.safeParse(execInfoSchema, process.env.KUBERNETES_EXEC_INFO || '{}');
  if (!info.success) throw new UsageError('KUBERNETES_EXEC_INFO does not hold an ExecCredential.');
  const { apiVersion, spec } = info.output;
  const destination = spec?.cluster ?? undefined;
  const name = clusterOf(flags, destination);
  const identity = identityOf(flags);
  const { token, renewAt } =
    name === 'system'
      ? await systemToken(destination || flags.system ? systemOf(flags, destination) : undefined, identity)
      : await clusterToken(systemOf(flags, destination), name, requestOf(flags, name), identity);
  printAs('json', { apiVersion, kind: 'ExecCredential', status: { token, expirationTimestamp: new Date(renewAt) } });
}

/** The commands use one kubeconfig for every cluster of its deployment, and none may receive another's token. */
function clusterOf({ cluster, system }: PluginFlags, destination: Destination): string {
  if (destination === undefined) return cluster ?? 'system';
  const isSameHost = system === undefined || system === clusterUrl(destination.server, 'system');
  return isSameHost || cluster === undefined ? clusterAt(destination.server) : cluster;
}

function systemOf({ system, caData, tlsServerName }: PluginFlags, destination: Destination): Client {
  const server = system ?? (destination && clusterUrl(destination.server, 'system'));
  if (server === undefined) throw new UsageError('--cluster needs --system.');
  return new Client({
    server,
    authority: Buffer.from(destination?.['certificate-authority-data'] || caData || '', 'base64').toString(),
    serverName: destination?.['tls-server-name'] || tlsServerName,
    proxyUrl: destination?.['proxy-url'],
  });
}

function requestOf({ cluster, user, group: groups, expires }: PluginFlags, name: string): CredentialRequest {
  const expirationSeconds = expires === undefined ? MAX_LOGIN_SECONDS : duration('expires', expires);
  return { ...(name === cluster && { user, groups }), expirationSeconds };
}

async function systemToken(system: Client | undefined, identity: Identity): Promise<Token> {
  const token = await identity.cache.locked(() => identity.token());
  const isStale = token.isCached && system !== undefined && (await isRejected(system, 'system', token));
  return isStale ? identity.cache.locked(() => identity.token(token)) : token;
}

async function clusterToken(
  system: Client,
  name: string,
  request: CredentialRequest,
  identity: Identity,
): Promise<Token> {
  const key = [system.target.server, system.target.authority, name, request];
  const { cache } = identity;
  const cached = cache.read(key);
  if (isFresh(cached) && !(await isRejected(system, name, cached))) return cached;
  return cache.locked(async () => {
    const current = cache.read(key);
    if (isFresh(current) && current.token !== cached?.token) return current;
    const { token, issuedAt, expiresAt } = await exchange(system, name, request, identity);
    return cache.write(key, { token, renewAt: renewalTime(Date.parse(expiresAt) - Date.parse(issuedAt)) });
  });
}

/** Clients do not tell a plugin that its token was revoked, or that the cluster was created again. */
async function isRejected(system: Client, name: string, { token }: Token): Promise<boolean> {
  const server = clusterUrl(system.target.server, name);
  try {
    await new Client({ ...system.target, server, authorization: `Bearer ${token}` }, CHECK_MS).text('GET', '/version');
    return false;
  } catch (error) {
    return hasStatus(error, 401);
  }
}

async function exchange(
  system: Client,
  name: string,
  request: CredentialRequest,
  identity: Identity,
): Promise<NewCredential> {
  const path = clusterPath(name, request.user === undefined && request.groups === undefined ? 'login' : 'kubeconfig');
  const post = ({ token }: Token): Promise<NewCredential> =>
    system.withCredentials({ authorization: `Bearer ${token}` }).json('POST', path, request);
  const first = await identity.token();
  try {
    return await post(first).catch(async (error: unknown) => {
      // The provider may have replaced its keys, or changed the user's groups, since the token was cached.
      const mayBeStale = hasStatus(error, 401) || (hasStatus(error, 403) && first.refreshToken !== undefined);
      if (!mayBeStale || !first.isCached) throw error;
      return post(await identity.token(first));
    });
  } catch (error) {
    if (!hasStatus(error, 401, 403)) throw error;
    const reason = hasStatus(error, 401)
      ? "Cluster system rejects the provider's token: check the issuer, audience and claim rules in its settings."
      : (error as Error).message;
    throw new UsageError(`${reason}\nTo sign in as someone else, run "gunwale credential --sign-out".`);
  }
}
