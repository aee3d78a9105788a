import { unauthenticatedBudget } from '../../keyspace/shared/view.ts';
import { isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { parseRfc3339 } from '../../machinery/api/time.ts';
import type { ListPage, Selector } from '../../protocol/storage/keyspace.ts';
import type { TokenBucket } from '../../util/token-bucket.ts';
import type { Config } from '../config/index.ts';
import { keys, parseRecord, readStored } from './stored.ts';
import type { TokenIdentity } from './token.ts';
import { equalText } from './token-table.ts';
import type { TokenDeps } from './types.ts';

const SECRET_TYPE = 'bootstrap.kubernetes.io/token';
const GROUP = 'system:bootstrappers';
const groupPattern = /^system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]$/;

function field(data: JsonObject, key: string): string {
  const value = data[key];
  if (typeof value !== 'string') return '';
  try {
    return atob(value);
  } catch {
    return '';
  }
}

/** Some hundred tokens. If there are more, each is read by its key. */
const CACHED_BYTES = 512 << 10;

const caches = new WeakMap<Config, { budget: TokenBucket; page?: ListPage; accepted?: boolean }>();

/** A token's Secret from a rate-limited passive list, so that guessing tokens does not wake the replicas. */
async function cachedSecret(key: string, deps: TokenDeps): Promise<KubeObject | undefined> {
  const cache = caches.get(deps.config) ?? { budget: unauthenticatedBudget() };
  caches.set(deps.config, cache);
  const keyspace = deps.keyspace.passive.records;
  const consistency = { type: 'linearizable' } as const;
  // Only failures use up the budget.
  if (cache.accepted || cache.budget.take(deps.now().getTime()) || cache.page === undefined) {
    cache.accepted = false;
    const selector: Selector = { labels: [], fields: [{ op: 'in', key: 'type', values: [SECRET_TYPE] }] };
    const prefix = keys.secret('kube-system', '');
    cache.page = await keyspace.list({ prefix, selector, limit: 0, maxBytes: CACHED_BYTES, consistency });
  }
  const { records } = cache.page.more ? await keyspace.get([key], consistency) : cache.page;
  return parseRecord(records.find((record) => record?.key === key));
}

/**
 * Bootstrap tokens `ID.SECRET`: of the secret `bootstrap-token-ID` in kube-system, of type
 * `bootstrap.kubernetes.io/token`, not expired and marked for authentication. The user is `system:bootstrap:ID`.
 */
export async function bootstrapToken(
  token: string,
  _audiences: readonly string[],
  deps: TokenDeps,
): Promise<TokenIdentity | undefined> {
  const match = /^([a-z0-9]{6})\.([a-z0-9]{16})$/.exec(token);
  if (match === null || !deps.config.bootstrapTokenAuth) return undefined;
  const [, id, secretPart] = match as unknown as [string, string, string];
  const key = keys.secret('kube-system', `bootstrap-token-${id}`);
  const identityBy = (secret: KubeObject | undefined) => identityOf(id, secretPart, secret, deps);
  if (deps.untrusted && !identityBy(await cachedSecret(key, deps))) return undefined;
  const identity = identityBy((await readStored(deps.keyspace.records, [key]))[0]);
  if (deps.untrusted && identity !== undefined) caches.get(deps.config)!.accepted = true;
  return identity;
}

function identityOf(
  id: string,
  secretPart: string,
  secret: KubeObject | undefined,
  deps: TokenDeps,
): TokenIdentity | undefined {
  if (secret === undefined || secret.metadata.deletionTimestamp !== undefined) return undefined;
  if (secret.type !== SECRET_TYPE || !isObject(secret.data)) return undefined;
  const data = secret.data;
  if (!equalText(secretPart, field(data, 'token-secret')) || field(data, 'token-id') !== id) return undefined;
  const expiration = field(data, 'expiration');
  if (expiration !== '' && !(parseRfc3339(expiration) > deps.now().getTime())) return undefined;
  if (field(data, 'usage-bootstrap-authentication') !== 'true') return undefined;
  const extraGroups = field(data, 'auth-extra-groups');
  const groups = extraGroups === '' ? [] : extraGroups.split(',');
  if (!groups.every((g) => groupPattern.test(g))) return undefined;
  const all = [...new Set([GROUP, ...groups])].sort();
  return { user: { name: `system:bootstrap:${id}`, groups: all, extra: {} } };
}
