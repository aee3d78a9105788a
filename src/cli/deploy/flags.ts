/** The flags of `gunwale deploy`. */

import { resolve } from 'node:path';
import { domainToASCII } from 'node:url';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { unshardable } from '../../keyspace/shared/shards.ts';
import type { ContextFlags } from '../../local/flags/context.ts';
import type { ParsedFlags } from '../../local/flags/group.ts';
import { duration } from '../../local/options.ts';
import { didYouMean } from '../../local/suggest.ts';
import { JURISDICTIONS, LOCATIONS, type Location, type Placement } from '../../protocol/groups/placement.ts';
import { withYesFlag } from '../shared/confirm.ts';
import { withContextFlags } from '../shared/context-flags.ts';
import { declareSettingFlags } from '../shared/setting-flags.ts';

/** Absent fields keep what the deployment has. */
export interface DeployFlags extends Partial<Placement>, ContextFlags {
  data: string;
  timeoutMs: number;
  dryRun?: true;
  yes?: true;
  outdir?: string;
  name?: string;
  accountId?: string;
  domain?: string | false;
  workersDev?: boolean;
  previewUrls?: boolean;
  wildcardZone?: string | false;
  ingressDomain?: string | false;
  snapshotBucket?: string | false;
  enableClusters?: true;
  isolateClusters?: boolean;
  server?: string;
  serverCaFile?: string;
  clientCertificates?: boolean;
  egressUrl?: string;
  egressVpcService?: string;
  egressKeyFile?: string;
  shard?: string[];
  resetSettings?: true;
  rotateAdminToken?: true;
  /** The flags shared with `start`. */
  cluster: ParsedFlags;
}

/** Adds the flags to `command`. The returned function reads them after parsing. */
export function declareDeployFlags(command: Command): () => DeployFlags {
  withContextFlags(withYesFlag(command))
    .option(
      '--dry-run',
      'validate the flags, check what they change and bundle the Worker; needs no login and changes nothing',
    )
    .option('--outdir <dir>', 'also write the bundle to this folder')
    .option('--data <dir>', 'folder for the root key and the kubeconfigs', '.gunwale')
    .option('--name <name>', 'name of the Worker (gunwale)', workerName)
    .option('--account-id <id>', 'Cloudflare account, if the login has several')
    .option('--domain <host>', 'serve on this custom domain, and use it in the kubeconfigs', hostName)
    .option('--no-domain', 'use workers.dev in the kubeconfigs again')
    .addOption(
      new Option('--server <url>', 'URL of a route to the Worker that you manage yourself')
        .argParser(httpsUrl)
        .conflicts('domain'),
    )
    .option('--timeout <duration>', 'how long to wait for the cluster', '6m')
    .optionsGroup("Addresses outside your zone's firewall (kept as they are unless given):")
    .option('--workers-dev', 'serve on workers.dev (on for a new Worker)')
    .option('--no-workers-dev', 'switch workers.dev and preview URLs off; needs --domain or --server')
    .option('--preview-urls', "switch the Worker's preview URLs on")
    .option('--no-preview-urls', 'switch them off')
    .optionsGroup('Placement (fixed by the first deploy):')
    .option('--replicas <1|3|5>', 'Raft replicas (3)', replicaCount)
    .option(
      '--locations <list>',
      `location hints, the leader's first (wnam,enam,weur): ${LOCATIONS.join(', ')}`,
      locationList,
    )
    .addOption(new Option('--jurisdiction <name>', 'keep the stored data in a jurisdiction').choices(JURISDICTIONS))
    .option('--shard <list>', 'give each of these resources its own Raft group: events, leases', shardList)
    .optionsGroup('Many clusters (kept until given again):')
    .option('--wildcard-zone <zone>', 'serve each cluster on NAME.DOMAIN too, by a route in this zone', hostName)
    .option('--no-wildcard-zone', 'stop publishing that route; delete it in the dashboard')
    .option('--snapshot-bucket <name>', 'R2 bucket for scheduled snapshots', workerName)
    .option('--no-snapshot-bucket', 'unbind the bucket, which keeps its files')
    .option('--isolate-clusters', "run each cluster's API server in an isolate of its own (Dynamic Workers, in beta)")
    .option('--no-isolate-clusters', 'let the clusters share isolates again')
    .option('--enable-clusters', 'add a root key to a Worker that is configured by GUNWALE_CONFIG')
    .optionsGroup('Ingresses (kept until given again):')
    .option('--ingress-domain <domain>', 'serve Ingresses below this domain, by the route *.DOMAIN/*', ingressDomain)
    .option('--no-ingress-domain', 'stop serving them; first delete that route in the dashboard')
    .optionsGroup('Egress service:')
    .addOption(new Option('--egress-url <url>', 'its public URL').argParser(httpsUrl).conflicts('egressVpcService'))
    .option('--egress-vpc-service <id>', 'its Workers VPC service')
    .option('--egress-key-file <file>', 'its key')
    .optionsGroup('Cluster settings (kept until given again):')
    .option('--reset-settings', 'return all settings that this run does not give to their defaults')
    .option('--rotate-admin-token', "replace the administrator's token")
    .option('--client-certificates', 'accept client certificates; needs mTLS on the custom domain')
    .option('--no-client-certificates', 'stop accepting them')
    .option('--server-ca-file <file>', "roots to publish as kube-root-ca.crt (those of Cloudflare's CAs)");
  const shared = declareSettingFlags(command);
  return () => {
    const given = command.opts<DeployFlags & { timeout: string }>();
    const timeoutMs = duration('timeout', given.timeout) * 1000;
    return { ...given, data: resolve(given.data), timeoutMs, cluster: shared() };
  };
}

export function workerName(text: string): string {
  if (/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(text)) return text;
  throw new InvalidArgumentError('Use up to 63 lowercase letters, digits and inner hyphens.');
}

function hostName(text: string): string {
  const host = /[/?#\\]/.test(text) ? '' : domainToASCII(text.trim()).replace(/\.$/, '');
  if (host.endsWith('.workers.dev')) throw new InvalidArgumentError('workers.dev is the default: omit --domain.');
  if (/^([a-z0-9-]{1,63}\.)+[a-z][a-z0-9-]+$/.test(host)) return host;
  throw new InvalidArgumentError('Give a host name such as k8s.example.com, without scheme, port or path.');
}

/** A host name has up to 253 characters, and an application's label up to 63. */
const MAX_INGRESS_DOMAIN = 253 - 64;

function ingressDomain(text: string): string {
  if (/(^|\.)workers\.dev\.?$/.test(domainToASCII(text.trim())))
    throw new InvalidArgumentError('workers.dev has no wildcard routes: give a domain in one of your zones.');
  const domain = hostName(text);
  if (domain.length <= MAX_INGRESS_DOMAIN) return domain;
  throw new InvalidArgumentError(`Use up to ${MAX_INGRESS_DOMAIN} characters, to leave room for a label below it.`);
}

export function httpsUrl(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === 'https:' && url.href === url.origin + url.pathname) return url.href;
  throw new InvalidArgumentError('Requests to it carry secrets: give an https:// URL without user or query.');
}

export function replicaCount(text: string): number {
  if (/^[135]$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Allowed choices are 1, 3, 5.');
}

export function locationList(text: string): Location[] {
  return text.split(',').map((part) => {
    const location = LOCATIONS.find((known) => known === part.trim().toLowerCase());
    if (location === undefined)
      throw new InvalidArgumentError(`"${part}" is not one of ${LOCATIONS.join(', ')}.${didYouMean(part, LOCATIONS)}`);
    return location;
  });
}

export function shardList(text: string, earlier: string[] | false | undefined): string[] {
  const resources = [...new Set([...(earlier || []), ...text.split(',').map((name) => name.trim())])].sort();
  const wrong = resources.find(unshardable);
  if (wrong === undefined) return resources;
  throw new InvalidArgumentError(
    `Expected events or leases: ${unshardable(wrong)}.${didYouMean(wrong, ['events', 'leases'])}`,
  );
}
