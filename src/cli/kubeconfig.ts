/** Reads the kubeconfig that a command is given. */
import { dirname, resolve, sep } from 'node:path';
import * as v from 'valibot';
import type { Connection } from '../apiserver/outbound/connection.ts';
import { utf8Bytes } from '../egress/requests.ts';
import { readGiven } from '../local/files.ts';
import { UsageError } from '../local/usage.ts';
import {
  impersonationField,
  type KubeconfigContext,
  parseContext,
  parseFields,
  warnIgnored,
} from '../local/webhook-kubeconfig.ts';
import type { Target } from './client.ts';
import { ExecPlugin, execSchema } from './exec-plugin.ts';

export type KubeconfigTarget = Connection & Pick<Target, 'plugin' | 'proxyUrl' | 'impersonation'>;

const EXEC_EXTENSION = 'client.authentication.k8s.io/exec';

const schema = v.object({
  'proxy-url': v.nullish(v.pipe(v.string(), v.regex(/^(https?:\/\/|$)/, 'only http and https proxies are supported'))),
  extensions: v.nullish(v.array(v.object({ name: v.string(), extension: v.optional(v.unknown()) })), []),
  exec: v.nullish(execSchema),
});

/** The named context, or else the current one. Throws UsageError. */
export function readKubeconfig(file: string, context?: string): KubeconfigTarget {
  const source = readGiven('kubeconfig', file);
  try {
    return targetOf(parseContext(file, source, context), file);
  } catch (error) {
    throw new UsageError(`The kubeconfig ${file} is wrong: ${(error as Error).message}`);
  }
}

function targetOf({ connection, cluster, user }: KubeconfigContext, file: string): KubeconfigTarget {
  const hasCredentials = connection.authorization !== '' || connection.identity !== undefined;
  const fields = { ...cluster, exec: hasCredentials ? undefined : user?.exec };
  const { 'proxy-url': proxyUrl, extensions, exec } = parseFields(schema, fields);
  if (connection.insecure && (cluster['certificate-authority'] || cluster['certificate-authority-data']))
    warnIgnored(file, 'certificate-authority', 'insecure-skip-tls-verify is set');
  if (user?.token && user.username) warnIgnored(file, 'username', 'the user also has a token');
  const impersonation = impersonationOf(user);
  const target = { ...connection, ...(proxyUrl && { proxyUrl }), ...(impersonation && { impersonation }) };
  if (!exec && !hasCredentials && user?.['auth-provider'])
    throw new Error('auth-provider: it is not supported; use an exec plugin or a token');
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
