/** Runs a kubeconfig's credential plugin, as kubectl does. */

import { once } from 'node:events';
import * as v from 'valibot';
import type { Connection, Credentials } from '../../apiserver/outbound/connection.ts';
import { parseFields } from '../../local/kubeconfig/reader.ts';
import { spawnProgram } from '../../local/platform/children.ts';
import { UsageError } from '../../local/usage.ts';

export const EXEC_API_VERSION = 'client.authentication.k8s.io/v1';
const MAX_OUTPUT_BYTES = 1 << 20;

export const execSchema = v.object({
  apiVersion: v.picklist([EXEC_API_VERSION, `${EXEC_API_VERSION}beta1`]),
  command: v.pipe(v.string(), v.nonEmpty('must not be empty')),
  args: v.nullish(v.array(v.nullish(v.string(), '')), []),
  env: v.nullish(v.array(v.object({ name: v.string(), value: v.nullish(v.string(), '') })), []),
  installHint: v.nullish(v.string(), ''),
  provideClusterInfo: v.nullish(v.boolean(), false),
  interactiveMode: v.nullish(v.picklist(['', 'Never', 'IfAvailable', 'Always']), 'IfAvailable'),
});

export type ExecConfig = v.InferOutput<typeof execSchema>;

const responseSchema = v.pipe(
  v.string(),
  v.parseJson(undefined, 'not JSON'),
  v.object({
    kind: v.literal('ExecCredential'),
    status: v.pipe(
      v.object({
        token: v.nullish(v.pipe(v.string(), v.regex(/^[ -~]*$/, 'must be one line of ASCII')), ''),
        clientCertificateData: v.nullish(v.string(), ''),
        clientKeyData: v.nullish(v.string(), ''),
        expirationTimestamp: v.nullish(v.pipe(v.string(), v.transform(Date.parse), v.number('must be a time'))),
      }),
      v.check(
        (status) => Boolean(status.token || (status.clientCertificateData && status.clientKeyData)),
        'has neither a token nor a certificate and key',
      ),
    ),
  }),
);

type Cluster = Partial<Connection> & { server: string; proxyUrl?: string | undefined };

interface Entry {
  pending: Promise<Credentials>;
  credentials?: Credentials;
  expiresAt: number;
}

export class ExecPlugin {
  readonly #exec: ExecConfig;
  readonly #clusterConfig: unknown;
  /** By server, if the plugin is told which one it is. */
  readonly #cache = new Map<string, Entry>();

  constructor(exec: ExecConfig, clusterConfig: unknown) {
    this.#exec = exec;
    this.#clusterConfig = clusterConfig;
  }

  /** The value of `--NAME=VALUE` among the arguments of Gunwale's own plugin. */
  ownFlag(name: string): string | undefined {
    const { args } = this.#exec;
    return args.includes('credential')
      ? args.find((arg) => arg.startsWith(`--${name}=`))?.slice(name.length + 3)
      : undefined;
  }

  /** Runs the plugin again only when its credentials have expired or were rejected. */
  credentials(cluster: Cluster): Promise<Credentials> {
    const key = this.#exec.provideClusterInfo ? cluster.server : '';
    const cached = this.#cache.get(key);
    if (cached !== undefined && Date.now() < cached.expiresAt) return cached.pending;
    const pending = this.#run(cluster).then((output) => Object.assign(entry, this.#parse(output)).credentials);
    const entry: Entry = { pending, expiresAt: Infinity };
    pending.catch(() => this.#cache.delete(key));
    this.#cache.set(key, entry);
    return pending;
  }

  discard(rejected: Partial<Credentials>): void {
    for (const [key, { credentials }] of this.#cache) if (credentials === rejected) this.#cache.delete(key);
  }

  async #run(cluster: Cluster): Promise<string> {
    const { apiVersion, command, args, env, installHint, provideClusterInfo, interactiveMode } = this.#exec;
    const interactive = interactiveMode !== 'Never' && process.stdin.isTTY === true;
    if (interactiveMode === 'Always' && !interactive) throw this.#error('needs a terminal');
    const spec = { interactive, ...(provideClusterInfo && { cluster: this.#describe(cluster) }) };
    const child = spawnProgram(command, args, {
      stdio: [interactive ? 'inherit' : 'ignore', 'pipe', 'inherit'],
      env: {
        ...process.env,
        ...Object.fromEntries(env.map(({ name, value }) => [name, value])),
        KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion, kind: 'ExecCredential', spec }),
      },
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      output += chunk;
      if (output.length <= MAX_OUTPUT_BYTES) return;
      child.stdout.destroy();
      child.kill();
    });
    const [code, signal] = await once(child, 'close').catch((error: NodeJS.ErrnoException) => {
      throw this.#error(error.code === 'ENOENT' ? 'was not found' : `cannot be run (${error.code})`, installHint);
    });
    if (output.length > MAX_OUTPUT_BYTES) throw this.#error('printed more than 1 MiB');
    if (code !== 0) throw this.#error(signal ? `was stopped by ${signal}` : `failed with exit code ${code}`);
    return output;
  }

  #describe({ server, serverName, insecure, authority, proxyUrl }: Cluster): object {
    return {
      server,
      'tls-server-name': serverName || undefined,
      'insecure-skip-tls-verify': insecure || undefined,
      'certificate-authority-data': authority ? Buffer.from(authority).toString('base64') : undefined,
      'proxy-url': proxyUrl,
      config: this.#clusterConfig,
    };
  }

  #parse(output: string): { credentials: Credentials; expiresAt: number } {
    try {
      const { status } = parseFields(responseSchema, output);
      const { token, clientCertificateData: certificate, clientKeyData: key } = status;
      return {
        credentials: {
          authorization: token && `Bearer ${token}`,
          ...(certificate && key && { identity: { certificate, key } }),
        },
        expiresAt: status.expirationTimestamp ?? Infinity,
      };
    } catch (error) {
      throw this.#error(`printed no valid ExecCredential: ${(error as Error).message}`);
    }
  }

  #error(reason: string, hint = ''): UsageError {
    return new UsageError(`The credential plugin ${this.#exec.command} ${reason}.${hint && `\n${hint}`}`);
  }
}
