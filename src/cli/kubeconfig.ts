/** Reads the kubeconfig that a command is given. */
import { dirname, resolve, sep } from 'node:path';
import * as v from 'valibot';
import type { Connection } from '../apiserver/outbound/connection.ts';
import { readGiven } from '../local/files.ts';
import { UsageError } from '../local/usage.ts';
import { type KubeconfigContext, parseContext, parseFields } from '../local/webhook-kubeconfig.ts';
import type { Target } from './client.ts';
import { ExecPlugin, execSchema } from './exec-plugin.ts';

export type KubeconfigTarget = Connection & Pick<Target, 'plugin' | 'proxyUrl'>;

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
    return targetOf(parseContext(file, source, context), dirname(file));
  } catch (error) {
    throw new UsageError(`The kubeconfig ${file} is wrong: ${(error as Error).message}`);
  }
}

function targetOf({ connection, cluster, user }: KubeconfigContext, folder: string): KubeconfigTarget {
  const hasCredentials = connection.authorization !== '' || connection.identity !== undefined;
  const fields = { ...cluster, exec: hasCredentials ? undefined : user?.exec };
  const { 'proxy-url': proxyUrl, extensions, exec } = parseFields(schema, fields);
  const target = { ...connection, ...(proxyUrl && { proxyUrl }) };
  if (!exec && !hasCredentials && user?.['auth-provider'])
    throw new Error('auth-provider: it is not supported; use an exec plugin or a token');
  if (!exec) return target;
  const command = exec.command.includes(sep) ? resolve(folder, exec.command) : exec.command;
  const config = extensions.find(({ name }) => name === EXEC_EXTENSION)?.extension;
  return { ...target, plugin: new ExecPlugin({ ...exec, command }, config) };
}
