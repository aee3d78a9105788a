/** Reads kubeconfig files as client-go does. */

import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import * as v from 'valibot';
import { parse } from 'yaml';
import { dictionary } from '../../apiserver/config/fields/dictionary.ts';
import type { Connection, Credentials } from '../../apiserver/outbound/connection.ts';
import { parseYaml } from '../../machinery/codec/yaml/yaml.ts';
import { readGiven } from '../files/files.ts';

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
    v.nullish(v.array(v.nullish(entry, {})), []),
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

export type User = v.InferOutput<typeof user>;

export interface KubeconfigContext {
  connection: Connection;
  cluster: v.InferOutput<typeof cluster>;
  user: User | undefined;
  /** The file that has the user, or else the cluster. */
  file: string;
}

export type KubeconfigFile = v.InferOutput<typeof schema> & { path: string };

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
  try {
    return parse(source, { logLevel: 'error', merge: true, uniqueKeys: false });
  } catch (error) {
    throw new Error((error as Error).message.replace(/:?\n.*/s, ''));
  }
}

/** By the rules of kubectl's YAML 1.1, and otherwise as YAML 1.2, in which a name such as `no` needs no quotes. */
export function parseKubeconfig(path: string, source: string): KubeconfigFile {
  try {
    return { ...parseFields(schema, parseYaml(source).value), path };
  } catch {
    return { ...parseFields(schema, parseQuietly(source)), path };
  }
}

/** The first file that has an entry of this name decides all its fields. */
function findEntry<T extends { name: string }>(
  files: readonly KubeconfigFile[],
  entriesOf: (file: KubeconfigFile) => T[],
  name: string,
): (T & { path: string; index: number }) | undefined {
  for (const file of files) {
    const index = entriesOf(file).findIndex((entry) => entry.name === name);
    if (index >= 0) return { ...entriesOf(file)[index]!, path: file.path, index };
  }
  return undefined;
}

/** The named context, or else the current one. Only its entries are validated, and paths are relative to each one's file. */
export function chooseContext(files: readonly KubeconfigFile[], named?: string): KubeconfigContext {
  const wanted = named ?? files.map((file) => file['current-context']).find(Boolean) ?? '';
  // Without a context, the entries without a name apply.
  const unnamed =
    wanted === '' && findEntry(files, ({ clusters }) => clusters, '') ? { cluster: '', user: '' } : undefined;
  const context = findEntry(files, ({ contexts }) => contexts, wanted)?.context ?? unnamed;
  if (context === undefined && wanted === '') throw new Error('current-context: it is not set');
  if (context === undefined)
    throw new Error(`${named ? 'contexts' : 'current-context'}: there is no context ${JSON.stringify(wanted)}`);
  const entry = findEntry(files, ({ clusters }) => clusters, context.cluster);
  if (entry === undefined) throw new Error(`contexts: there is no cluster ${JSON.stringify(context.cluster)}`);
  const { cluster: found, path, index } = entry;
  if (!found.server || !URL.canParse(found.server)) throw new Error(`clusters.${index}.cluster.server: Invalid URL`);
  const who = findEntry(files, ({ users }) => users, context.user);
  if (who === undefined && context.user) throw new Error(`contexts: there is no user ${JSON.stringify(context.user)}`);
  const insecure = found['insecure-skip-tls-verify'];
  const authority = dataOf(found['certificate-authority-data'], found['certificate-authority'], dirname(path));
  const connection = {
    server: found.server,
    authority: insecure ? '' : authority,
    insecure,
    serverName: found['tls-server-name'] ?? '',
    ...(who === undefined ? { authorization: '' } : shownBy(who.user, who.path)),
  };
  return { connection, cluster: found, user: who?.user, file: who?.path ?? path };
}

/** What a user of a kubeconfig file shows. */
export function shownBy(who: User, path: string): Credentials {
  const folder = dirname(path);
  const certificate = dataOf(who['client-certificate-data'], who['client-certificate'], folder);
  const key = certificate && dataOf(who['client-key-data'], who['client-key'], folder);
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

/** Data in base64, or else a file's. */
function dataOf(encoded: string | null, file: string | null, folder: string): string {
  if (encoded) return Buffer.from(encoded, 'base64').toString();
  return file ? readGiven('file', resolve(folder, file)) : '';
}

function authorizationOf({ token, tokenFile, username, password }: User, folder: string): string {
  const hasFile = tokenFile && (!token || existsSync(resolve(folder, tokenFile)));
  const bearer = (hasFile && readGiven('token file', resolve(folder, tokenFile)).trim()) || token;
  if (bearer) return `Bearer ${bearer}`;
  return username ? `Basic ${Buffer.from(`${username}:${password ?? ''}`).toString('base64')}` : '';
}
