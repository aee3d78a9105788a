import { dirname, resolve } from 'node:path';
import * as v from 'valibot';
import { parse } from 'yaml';
import { dictionary } from '../apiserver/config/fields/dictionary.ts';
import type { Connection, Credentials } from '../apiserver/outbound/connection.ts';
import { readGiven } from './files.ts';
import { UsageError } from './usage.ts';

const text = v.optional(v.nullable(v.string()), '');

const cluster = v.object({
  server: text,
  'certificate-authority': text,
  'certificate-authority-data': text,
  'insecure-skip-tls-verify': v.nullish(v.boolean(), false),
  'tls-server-name': text,
  'proxy-url': v.optional(v.unknown()),
  extensions: v.optional(v.unknown()),
});
const user = v.object({
  'client-certificate': text,
  'client-certificate-data': text,
  'client-key': text,
  'client-key-data': text,
  token: text,
  tokenFile: text,
  username: text,
  password: text,
  exec: v.optional(v.unknown()),
  'auth-provider': v.optional(v.unknown()),
  as: text,
  'as-uid': text,
  'as-groups': v.nullish(v.array(v.string()), []),
  'as-user-extra': v.nullish(dictionary(v.string(), v.nullish(v.array(v.string()), [])), {}),
});

/** As for kubectl, a repeated name is an error. */
const namedList = <T extends { name: string }>(entry: v.GenericSchema<unknown, T>): v.GenericSchema<unknown, T[]> =>
  v.pipe(
    v.nullish(v.array(entry), []),
    v.check((list) => new Set(list.map(({ name }) => name)).size === list.length, 'two entries have the same name'),
  );

const entryName = v.nullish(v.string(), '');
const contextFields = v.object({ cluster: entryName, user: entryName });

/** As for kubectl, whatever is absent or null is empty. Fields that only the commands support are left for them to check. */
const schema = v.nullish(
  v.object({
    clusters: v.optional(namedList(v.object({ name: entryName, cluster: v.nullish(cluster, {}) })), []),
    users: v.optional(namedList(v.object({ name: entryName, user: v.nullish(user, {}) })), []),
    contexts: v.optional(namedList(v.object({ name: entryName, context: v.nullish(contextFields, {}) })), []),
    'current-context': entryName,
  }),
  {},
);

type User = v.InferOutput<typeof user>;

export interface KubeconfigContext {
  connection: Connection;
  cluster: v.InferOutput<typeof cluster>;
  user: User | undefined;
}

/** Throws Error with the field's path and the reason, but never its value. */
export function parseFields<T>(shape: v.GenericSchema<unknown, T>, input: unknown): T {
  const result = v.safeParse(shape, input);
  if (result.success) return result.output;
  const issue = result.issues[0];
  // The value may be a credential.
  const reason = issue.input === undefined ? issue.message : issue.message.replace(/( but r|: R)eceived .*/s, '');
  throw new Error(`${v.getDotPath(issue) ?? '(root)'}: ${reason}`);
}

/** Parses YAML without quoting the source, which holds credentials, in errors and warnings. */
function parseQuietly(source: string): unknown {
  // Gunwale's own kubeconfigs are JSON, which saves loading the YAML parser.
  const json = v.safeParse(v.pipe(v.string(), v.parseJson()), source);
  if (json.success) return json.output;
  try {
    return parse(source, { logLevel: 'error', merge: true });
  } catch (error) {
    throw new Error((error as Error).message.replace(/:?\n.*/s, ''));
  }
}

/** The named context, or else the current one. */
export function parseContext(path: string, source: string, named?: string): KubeconfigContext {
  const { clusters, users, contexts, 'current-context': current } = parseFields(schema, parseQuietly(source));
  const wanted = named ?? current;
  // Without a context, the entries without a name apply.
  const unnamed = wanted === '' && clusters.some(({ name }) => name === '') ? { cluster: '', user: '' } : undefined;
  const context = contexts.find(({ name }) => name === wanted)?.context ?? unnamed;
  if (context === undefined && wanted === '') throw new Error('current-context: it is not set');
  if (context === undefined)
    throw new Error(`${named ? 'contexts' : 'current-context'}: there is no context ${JSON.stringify(wanted)}`);
  const index = clusters.findIndex(({ name }) => name === context.cluster);
  const found = clusters[index]?.cluster;
  if (found === undefined) throw new Error(`contexts: there is no cluster ${JSON.stringify(context.cluster)}`);
  if (!found.server || !URL.canParse(found.server)) throw new Error(`clusters.${index}.cluster.server: Invalid URL`);
  const who = users.find(({ name }) => name === context.user)?.user;
  if (who === undefined && context.user) throw new Error(`contexts: there is no user ${JSON.stringify(context.user)}`);
  const insecure = found['insecure-skip-tls-verify'];
  const authority = dataOf(found['certificate-authority-data'], found['certificate-authority'], dirname(path));
  const connection = {
    server: found.server,
    authority: insecure ? '' : authority,
    insecure,
    serverName: found['tls-server-name'] ?? '',
    ...(who === undefined ? { authorization: '' } : shownBy(who, path)),
  };
  return { connection, cluster: found, user: who };
}

/** What a user of a kubeconfig file shows. */
function shownBy(who: User, path: string): Credentials {
  const folder = dirname(path);
  const certificate = dataOf(who['client-certificate-data'], who['client-certificate'], folder);
  const key = dataOf(who['client-key-data'], who['client-key'], folder);
  if (certificate !== '' && key === '') warnIgnored(path, 'client-certificate', 'it has no key');
  return {
    ...(certificate !== '' && key !== '' ? { identity: { certificate, key } } : {}),
    authorization: authorizationOf(who, folder),
  };
}

/** The first of the user's impersonation fields that is set. */
export const impersonationField = (who: User): string | undefined =>
  (['as', 'as-uid', 'as-groups', 'as-user-extra'] as const).find((field) => Object.keys(who[field] ?? '').length > 0);

const warned = new Set<string>();

/** Warns once, although a file can be read several times. */
export function warnIgnored(path: string, field: string, reason: string): void {
  const warning = `Warning: kubeconfig ${path}, ${field} is ignored: ${reason}.`;
  if (!warned.has(warning)) console.error(warning);
  warned.add(warning);
}

/** Throws if the webhook would be called with more rights than the file says. */
function webhookCredentials(who: User, path: string): Credentials {
  const field = impersonationField(who);
  if (field !== undefined)
    throw new Error(`${field}: it is not supported for webhooks; use that user's own credentials`);
  const shown = shownBy(who, path);
  const plugin = (['exec', 'auth-provider'] as const).find((name) => who[name]);
  if (plugin && !shown.authorization && !shown.identity)
    warnIgnored(path, plugin, 'the webhook is called without credentials');
  return shown;
}

/**
 * What a kubeconfig file's users show, by their names, which are those of webhooks; the current context's user is `*`
 * where there is none of that name. Throws UsageError.
 */
export function credentialsOf(what: string, path: string): Record<string, Credentials> {
  const source = readGiven(what, path);
  try {
    const { users, contexts, 'current-context': current } = parseFields(schema, parseQuietly(source));
    const all = Object.fromEntries(users.map(({ name, user: who }) => [name, webhookCredentials(who, path)]));
    const chosen = current && contexts.find(({ name }) => name === current)?.context.user;
    const usual = chosen && Object.hasOwn(all, chosen) ? all[chosen] : undefined;
    return usual === undefined ? all : { '*': usual, ...all };
  } catch (error) {
    throw new UsageError(`The ${what} ${path} is wrong: ${(error as Error).message}`);
  }
}

/** Data in base64, or else a file's. */
function dataOf(encoded: string | null, file: string | null, folder: string): string {
  if (encoded) return Buffer.from(encoded, 'base64').toString();
  return file ? readGiven('file', resolve(folder, file)) : '';
}

function authorizationOf({ token, tokenFile, username, password }: User, folder: string): string {
  const bearer = tokenFile ? readGiven('token file', resolve(folder, tokenFile)).trim() : token;
  if (bearer) return `Bearer ${bearer}`;
  return username ? `Basic ${Buffer.from(`${username}:${password ?? ''}`).toString('base64')}` : '';
}

/** How a webhook is reached, by the kubeconfig file that a flag or a configuration names. Throws UsageError. */
export function connectionOf(what: string, path: string): Connection {
  const source = readGiven(what, path);
  try {
    const { connection, cluster: found, user: who } = parseContext(path, source);
    if (found['proxy-url']) warnIgnored(path, 'proxy-url', 'webhooks do not support it');
    return { ...connection, ...(who && webhookCredentials(who, path)) };
  } catch (error) {
    throw new UsageError(`The ${what} ${path} is wrong: ${(error as Error).message}`);
  }
}
