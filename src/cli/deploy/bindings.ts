/** The egress, R2 and Worker Loader bindings, and those that were added to the Worker outside wrangler.toml. */
import { projectFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import type { DeployFlags } from './flags.ts';
import type { Binding } from './wrangler.ts';

/** Bindings that the Worker reads. Unlike variables and secrets, an upload that omits them deletes them. */
const RESOURCES = ['EGRESS', 'AUDIT_LOG', 'SNAPSHOTS'];
const LOADER = 'CLUSTER_LOADER';

export function withBindings(
  base: WranglerConfig,
  flags: DeployFlags,
  deployed: Binding[],
  jurisdiction?: string,
): WranglerConfig {
  const { egressUrl, egressVpcService, egressKeyFile, snapshotBucket, dryRun } = flags;
  const has = (name: string): boolean => deployed.some((binding) => binding.name === name);
  const config = { ...base };
  const settled = [...(base.services ?? []), ...(base.vpc_services ?? []), ...(base.r2_buckets ?? [])].map(
    ({ binding }) => binding,
  );
  if (egressUrl || egressVpcService) {
    if (egressKeyFile === undefined && !has('EGRESS_KEY') && !dryRun)
      throw new UsageError('The egress service needs its key: pass --egress-key-file.');
    // The binding takes precedence over the URL, so either flag removes the previous binding.
    settled.push('EGRESS');
    config.vpc_services = (base.vpc_services ?? []).filter(({ binding }) => binding !== 'EGRESS');
    if (egressVpcService) config.vpc_services.push({ binding: 'EGRESS', service_id: egressVpcService });
    else config.vars = { ...base.vars, EGRESS_URL: egressUrl };
  }
  if (snapshotBucket !== undefined) {
    settled.push('SNAPSHOTS');
    config.r2_buckets = (base.r2_buckets ?? []).filter(({ binding }) => binding !== 'SNAPSHOTS');
    if (snapshotBucket) config.r2_buckets.push({ binding: 'SNAPSHOTS', bucket_name: snapshotBucket, jurisdiction });
  }
  if (flags.isolateClusters ?? has(LOADER)) {
    config.main = projectFile('src/isolating-worker.ts');
    config.worker_loaders = [{ binding: LOADER }];
  }
  const inherited = RESOURCES.filter((name) => has(name) && !settled.includes(name)).map((name) => ({
    name,
    type: 'inherit',
  }));
  if (inherited.length > 0)
    config.unsafe = { ...base.unsafe, bindings: [...(base.unsafe?.bindings ?? []), ...inherited] };
  return config;
}

/** `--egress-url` takes only HTTPS, but the variable can also come from wrangler.toml or the dashboard. */
export function clearTextEgressWarning(config: WranglerConfig, deployed: Binding[]): string | undefined {
  const url = config.vars?.EGRESS_URL ?? deployed.find(({ name }) => name === 'EGRESS_URL')?.text;
  if (!/^http:/i.test(String(url))) return undefined;
  return "EGRESS_URL is an http:// URL, so the egress key and the clusters' client keys cross the network in clear text: pass --egress-url with an https:// URL.";
}
