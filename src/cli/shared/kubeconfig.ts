/** Reads the kubeconfig that a command is given. */

import { existsSync } from 'node:fs';
import { delimiter, dirname, resolve, sep } from 'node:path';
import * as v from 'valibot';
import { decodedPart } from '../../apiserver/authn/jwt/decoded.ts';
import type { Connection } from '../../apiserver/outbound/connection.ts';
import { readGiven } from '../../local/files/files.ts';
import {
  chooseContext,
  impersonationField,
  type KubeconfigContext,
  parseFields,
  parseKubeconfig,
  warnIgnored,
} from '../../local/kubeconfig/reader.ts';
import { isFileContents, UsageError } from '../../local/usage.ts';
import { utf8Bytes } from '../../util/utf8-bytes.ts';
import type { Target } from './client.ts';
import { ExecPlugin, execSchema } from './exec-plugin.ts';

export type KubeconfigTarget = Connection & Pick<Target, 'plugin' | 'proxyUrl' | 'impersonation'>;

const EXEC_EXTENSION = 'client.authentication.k8s.io/exec';

const schema = v.object({
  'proxy-url': v.nullish(v.pipe(v.string(), v.regex(/^(https?:\/\/|$)/, 'only http and https proxies are supported'))),
  extensions: v.nullish(v.array(v.object({ name: v.nullish(v.string()), extension: v.optional(v.unknown()) })), []),
  exec: v.nullish(execSchema),
});

const oidcProvider = v.object({ name: v.literal('oidc'), config: v.object({ 'id-token': v.string() }) });

/** A file, or a list as in KUBECONFIG, in which missing files are skipped. */
function filesOf(list: string): string[] {
  if (existsSync(list) || !list.includes(delimiter)) return [list];
  const files = [...new Set(list.split(delimiter))].filter(existsSync);
  if (files.length > 0) return files;
  // Reading it fails with an error that does not print it.
  if (isFileContents(list)) return [list];
  throw new UsageError(`None of the kubeconfig files ${list} exists.`);
}

function blaming<T>(name: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new UsageError(`The kubeconfig ${name} is wrong: ${(error as Error).message}`);
  }
}

/** The named context, or else the current one, and the file that has its user. Throws UsageError. */
export function loadKubeconfig(list: string, context?: string): { file: string; connection: KubeconfigTarget } {
  const files = filesOf(list).map((path) => {
    const source = readGiven('kubeconfig', path);
    return blaming(path, () => parseKubeconfig(path, source));
  });
  return blaming(list, () => {
    const chosen = chooseContext(files, context);
    return { file: resolve(chosen.file), connection: targetOf(chosen) };
  });
}

export const readKubeconfig = (list: string, context?: string): KubeconfigTarget =>
  loadKubeconfig(list, context).connection;

/** Only kubectl renews it, because that replaces the refresh token in the user's file. */
function idTokenOf(provider: unknown): string {
  if (!v.is(oidcProvider, provider))
    throw new Error(
      'auth-provider: it is not supported, except for "oidc" with an id-token; use an exec plugin or a token',
    );
  const token = provider.config['id-token'];
  if (Number(decodedPart(token, 1)?.exp) * 1000 > Date.now()) return token;
  throw new Error('auth-provider: the id-token has expired; run "kubectl version" to renew it');
}

function targetOf({ connection, cluster, user, file }: KubeconfigContext): KubeconfigTarget {
  const hasCredentials = connection.authorization !== '' || connection.identity !== undefined;
  const fields = { ...cluster, exec: hasCredentials ? undefined : user?.exec };
  const { 'proxy-url': proxyUrl, extensions, exec } = parseFields(schema, fields);
  if (connection.insecure && (cluster['certificate-authority'] || cluster['certificate-authority-data']))
    warnIgnored(file, 'certificate-authority', 'insecure-skip-tls-verify is set');
  if (user?.token && user.username) warnIgnored(file, 'username', 'the user also has a token');
  const server = connection.server.split(/[?#]/)[0]!.replace(/^https:/i, 'https:');
  const impersonation = impersonationOf(user);
  const target = { ...connection, server, ...(proxyUrl && { proxyUrl }), ...(impersonation && { impersonation }) };
  if (!exec && !hasCredentials && user?.['auth-provider'])
    return { ...target, authorization: `Bearer ${idTokenOf(user['auth-provider'])}` };
  if (!exec) return target;
  const command = exec.command.includes(sep) ? resolve(dirname(file), exec.command) : exec.command;
  const config = extensions.find(({ name }) => name === EXEC_EXTENSION)?.extension;
  return { ...target, plugin: new ExecPlugin({ ...exec, command }, config) };
}

function impersonationOf(user: KubeconfigContext['user']): Target['impersonation'] {
  const field = user && impersonationField(user);
  if (user === undefined || field === undefined) return undefined;
  if (!user.as?.trim()) throw new Error(`${field}: impersonation needs a user name in "as"`);
  const headers: [string, string[]][] = [
    ['impersonate-user', [user.as]],
    ['impersonate-uid', user['as-uid'] ? [user['as-uid']] : []],
    ['impersonate-group', user['as-groups']],
    ...Object.entries(user['as-user-extra']).map(([key, values]): [string, string[]] => [
      `impersonate-extra-${encodeURIComponent(key).replaceAll('(', '%28').replaceAll(')', '%29')}`,
      values,
    ]),
  ];
  if (headers.some(([, values]) => /\p{Cc}/u.test(values.join())))
    throw new Error('as: the impersonation fields may not have control characters');
  return Object.fromEntries(headers.map(([name, values]) => [name, values.map(utf8Bytes)]));
}
