/** Finds the deployment that a management command talks to. */

import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename, dirname, join, resolve } from 'node:path';
import type { Command } from 'commander';
import { DEPLOYMENT, DEVELOPMENT } from '../../local/data/data-folder.ts';
import { KUBECONFIG, OPERATOR_KUBECONFIG } from '../../local/kubeconfig/kubeconfig.ts';
import { localShellWord } from '../../local/platform/desktop.ts';
import { UsageError } from '../../local/usage.ts';
import type { Target } from './client.ts';
import { type KubeconfigTarget, loadKubeconfig, readKubeconfig } from './kubeconfig.ts';

export interface TargetFlags {
  kubeconfig?: string;
  data?: string;
}

export interface FoundTarget {
  /** The kubeconfig. */
  file: string;
  connection: KubeconfigTarget & Pick<Target, 'ifUnreachable'>;
  /** The data folder, if `gunwale start` runs this deployment. */
  localData: string | undefined;
}

const CLUSTER_SUFFIX = /(?:\/clusters\/([^/]+))?\/?$/;

export function withTargetFlags(command: Command): Command {
  return command
    .option('--kubeconfig <file>', 'kubeconfig ($GUNWALE_KUBECONFIG, else .gunwale/operator.kubeconfig)')
    .option('--data <dir>', 'use the operator.kubeconfig of this data folder');
}

/** The URL of a cluster, given that of another in the same deployment. */
export function clusterUrl(server: string, name: string): string {
  return server.replace(CLUSTER_SUFFIX, '') + (name === 'default' ? '' : `/clusters/${name}`);
}

/** The address without a path, `https://NAME.HOST`. Throws UsageError if the host can have no subdomains. */
export function subdomainUrl(server: string, name: string): string {
  const base = clusterUrl(server, 'default');
  if (name === 'default') return base;
  const { protocol, hostname, port } = new URL(base);
  const host = ['127.0.0.1', '[::1]'].includes(hostname) ? 'localhost' : hostname;
  if (isIP(host) !== 0 || host.startsWith('[') || host.endsWith('.workers.dev'))
    throw new UsageError(`${host} has no subdomains. They need a deployment with --domain and --wildcard-zone.`);
  return `${protocol}//${name}.${host}${port && `:${port}`}`;
}

export const clusterAt = (server: string): string => CLUSTER_SUFFIX.exec(server)?.[1] ?? 'default';

/** `NAME.HOST` serves one cluster only, so this gives the address with a path, if the kubeconfig's plugin has it. */
export function findTarget(flags: TargetFlags): FoundTarget {
  const found = locate(flags);
  const { plugin, server } = found.connection;
  const [system, name] = [plugin?.ownFlag('system'), plugin?.ownFlag('cluster')];
  if (!system || !name || clusterUrl(server, 'system') === system || !server.startsWith(`https://${name}.`))
    return found;
  return { ...found, connection: { ...found.connection, server: clusterUrl(system, name) } };
}

export const namedKubeconfig = ({ kubeconfig, data }: TargetFlags): string | undefined =>
  kubeconfig ?? (data === undefined ? process.env.GUNWALE_KUBECONFIG || undefined : undefined);

/** In order: `--kubeconfig`, `--data`, `$GUNWALE_KUBECONFIG`, `.gunwale`, and the folder of `wrangler dev` in it. */
function locate({ kubeconfig, data }: TargetFlags): FoundTarget {
  const named = namedKubeconfig({ kubeconfig, data });
  if (named !== undefined) return read(named);
  const folder = resolve(data ?? '.gunwale');
  // Earlier versions wrote no operator.kubeconfig.
  const files = [OPERATOR_KUBECONFIG, KUBECONFIG].map((name) => join(folder, name)).filter((path) => existsSync(path));
  const found = files[0] === undefined ? undefined : read(files[0]);
  // Only `start` writes a client certificate.
  const stopped = found?.localData === undefined && files.some((file) => readKubeconfig(file).identity);
  if (found !== undefined && !stopped) return found;
  const development = join(folder, DEVELOPMENT, OPERATOR_KUBECONFIG);
  // `start` overwrites the kubeconfigs of an earlier deploy, but not this copy.
  const deployed = join(folder, DEPLOYMENT, OPERATOR_KUBECONFIG);
  const advice = existsSync(deployed)
    ? `Start one, or for the deployment on Cloudflare pass --kubeconfig ${localShellWord(deployed)}`
    : 'Start or deploy one, or pass --kubeconfig.';
  if (!existsSync(development)) throw new UsageError(`No cluster runs on ${folder}. ${advice}`);
  const { connection, ...rest } = read(development);
  const ifUnreachable = `No cluster runs on ${folder}, and its wrangler dev does not respond. ${advice}`;
  return { ...rest, connection: { ...connection, ifUnreachable } };
}

/** For commands about one cluster: `--cluster`, else the kubeconfig's own, where `system` stands for `default`. */
export function findCluster(flags: TargetFlags & { cluster?: string }): FoundTarget & { name: string } {
  const { file, connection, localData } = flags.cluster === undefined ? locate(flags) : findTarget(flags);
  const own = clusterAt(connection.server);
  const name = flags.cluster ?? (own === 'system' ? 'default' : own);
  if (name === own) return { file, connection, localData, name };
  const admin = localData && basename(file) === OPERATOR_KUBECONFIG && join(localData, KUBECONFIG);
  // The certificate lets the doctor test client certificates.
  if (name === 'default' && admin && existsSync(admin)) return { ...read(admin), name };
  return { file, connection: { ...connection, server: clusterUrl(connection.server, name) }, localData, name };
}

function read(files: string): FoundTarget {
  const { file, connection } = loadKubeconfig(files);
  // These commands also use the operator's routes, the root key and credentials of their own, where it cannot hold.
  if (connection.impersonation)
    throw new UsageError(
      `The kubeconfig ${file} impersonates another user ("as"), which this command does not support: use a kubeconfig with that user's own credentials.`,
    );
  const run = join(dirname(file), 'run.json');
  const url = existsSync(run) && (JSON.parse(readFileSync(run, 'utf8')) as { url: string }).url;
  return { file, connection, localData: url === clusterUrl(connection.server, 'default') ? dirname(file) : undefined };
}
