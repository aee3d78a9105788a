/** Decides what to upload from the flags, the data folder and the deployed Worker. Changes nothing. */
import * as v from 'valibot';
import { fingerprintOf, generateRootKey } from '../../apiserver/tenants/root-key.ts';
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { type Placement, parsePlacement } from '../../protocol/groups/placement.ts';
import { type AddressInputs, planAddresses } from './addresses.ts';
import { withBindings } from './bindings.ts';
import { lostKeyError } from './ci.ts';
import { withDashboardSettings } from './dashboard.ts';
import type { DeployFlags } from './flags.ts';
import { withIngress } from './ingress.ts';
import { choosePlacement, PLACEMENT_FLAGS } from './placement.ts';
import { rootKeyFile } from './state.ts';
import type { Binding } from './wrangler.ts';

/** The variable GUNWALE_DEPLOYMENT. It lets any machine that has the root key upgrade the Worker. */
const metadataSchema = v.looseObject({
  /** Fingerprint of the root key, because Cloudflare never returns a secret. */
  keyId: v.optional(v.string()),
  domain: v.optional(v.string()),
  server: v.optional(v.string()),
  /** The zone of the route `*.domain`. */
  wildcardZone: v.optional(v.string()),
  ingressDomain: v.optional(v.string()),
});

type Metadata = v.InferOutput<typeof metadataSchema>;

export interface Inputs extends AddressInputs {
  /** The variable that shows that this is CI. */
  ci?: string | undefined;
  rootKey: string | undefined;
  egressKey: string | undefined;
  /** Undefined if the Worker does not exist. */
  deployed: Binding[] | undefined;
}

export interface Plan {
  config: WranglerConfig;
  secrets: Record<string, string>;
  /** Undefined: the workers.dev address. */
  url: string | undefined;
  /** Undefined if the Worker is configured by GUNWALE_CONFIG, and it or this machine has no key. */
  rootKey: string | undefined;
  /** Undefined for a Worker that is configured by GUNWALE_CONFIG. */
  cluster: { rootKey: string; placement: Placement } | undefined;
}

const bindingOf = ({ deployed }: Inputs, name: string): Binding | undefined =>
  deployed?.find((binding) => binding.name === name);

/** Throws UsageError for whatever would harm the deployment. */
export async function planDeploy(inputs: Inputs): Promise<Plan> {
  const { flags, config, deployed, dashboard, egressKey } = inputs;
  if (deployed !== undefined && !deployed.some(({ name }) => name === 'LOOPS' || name.startsWith('GUNWALE_')))
    throw new UsageError(`The Worker ${config.name} exists and is not Gunwale: choose another --name.`);
  const metadata = metadataOf(inputs);
  const cluster = await planCluster(inputs, metadata);
  const rootKey = cluster?.rootKey ?? (await optionalRootKey(inputs, metadata));
  const { domain, wildcardZone } = metadata;
  const { url, config: addresses } = planAddresses(inputs, metadata, storedMetadata(inputs));
  const newKey = bindingOf(inputs, 'GUNWALE_ROOT_KEY') === undefined ? rootKey : undefined;
  const vars = {
    ...config.vars,
    GUNWALE_DEPLOYMENT: JSON.stringify({ keyId: newKey && (await fingerprintOf(newKey)), ...metadata }),
    ...(cluster && { GUNWALE_PLACEMENT: JSON.stringify(cluster.placement) }),
    ...(wildcardZone && { GUNWALE_HOST: domain }),
    // An upload keeps the variables that it omits, so an outdated one is emptied.
    ...((url ?? bindingOf(inputs, 'GUNWALE_URL')) && { GUNWALE_URL: url ?? '' }),
  };
  const routed = withIngress(inputs, { ...config, ...addresses, vars }, metadata.ingressDomain);
  const base = withDashboardSettings(routed, dashboard?.worker?.settings);
  return {
    config: withBindings(base, flags, deployed ?? [], cluster?.placement.jurisdiction),
    secrets: { ...(newKey && { GUNWALE_ROOT_KEY: newKey }), ...(egressKey && { EGRESS_KEY: egressKey }) },
    url,
    rootKey,
    cluster,
  };
}

/** A key is added only on request: a code upgrade may run in CI, where a new key would be lost. */
async function optionalRootKey(inputs: Inputs, { keyId }: Metadata): Promise<string | undefined> {
  const hasKey = inputs.rootKey !== undefined && bindingOf(inputs, 'GUNWALE_ROOT_KEY') !== undefined;
  return hasKey || inputs.flags.enableClusters ? chooseRootKey(inputs, keyId) : undefined;
}

export function storedMetadata(inputs: Inputs): Metadata {
  const text = bindingOf(inputs, 'GUNWALE_DEPLOYMENT')?.text ?? '{}';
  const stored = v.safeParse(v.pipe(v.string(), v.parseJson(), metadataSchema), text);
  if (!stored.success)
    throw new UsageError("The Worker's variable GUNWALE_DEPLOYMENT is damaged: delete it in the Cloudflare dashboard.");
  return stored.output;
}

export function metadataOf(inputs: Inputs): Metadata {
  const stored = storedMetadata(inputs);
  const { domain, server, wildcardZone = domain !== false && stored.wildcardZone } = inputs.flags;
  const { ingressDomain = stored.ingressDomain } = inputs.flags;
  const address =
    domain === undefined
      ? server && { server: server.replace(/\/$/, '') }
      : { domain: domain || undefined, server: undefined };
  return { ...stored, ...address, wildcardZone: wildcardZone || undefined, ingressDomain: ingressDomain || undefined };
}

async function planCluster(inputs: Inputs, { keyId, domain, server }: Metadata): Promise<Plan['cluster']> {
  const { flags, config } = inputs;
  if (bindingOf(inputs, 'GUNWALE_CONFIG') ?? config.vars?.GUNWALE_CONFIG) {
    rejectClusterFlags(flags);
    return undefined;
  }
  if (flags.clientCertificates && !domain && !server && !flags.dryRun)
    throw new UsageError('workers.dev never requests a client certificate: --client-certificates needs --domain.');
  return { rootKey: await chooseRootKey(inputs, keyId), placement: choosePlacement(flags, existingPlacement(inputs)) };
}

function rejectClusterFlags(flags: DeployFlags): void {
  const own = [
    ...PLACEMENT_FLAGS,
    'shard',
    'clientCertificates',
    'serverCaFile',
    'resetSettings',
    'rotateAdminToken',
  ] as const;
  const [given] = [...Object.keys(flags.cluster.given), ...own.filter((name) => flags[name] !== undefined)];
  if (given === undefined) return;
  const flag = given.replace(/[A-Z]/g, '-$&').toLowerCase();
  throw new UsageError(
    `This Worker is configured by GUNWALE_CONFIG, so --${flag} cannot apply: omit it to upgrade the code only.`,
  );
}

async function chooseRootKey(inputs: Inputs, keyId: string | undefined): Promise<string> {
  const { rootKey, flags, config } = inputs;
  if (rootKey === undefined && (keyId ?? bindingOf(inputs, 'GUNWALE_ROOT_KEY')) !== undefined)
    throw new UsageError(
      `The Worker ${config.name} already has a root key and this machine has none: ${keyAdvice(flags.data)}`,
    );
  if (rootKey !== undefined && keyId !== undefined && keyId !== (await fingerprintOf(rootKey)))
    throw new UsageError(`The Worker ${config.name} was deployed with a different root key: ${keyAdvice(flags.data)}`);
  if (rootKey === undefined && inputs.ci !== undefined && !flags.dryRun)
    throw lostKeyError(inputs.ci, 'GUNWALE_ROOT_KEY');
  return rootKey ?? generateRootKey();
}

export function keyAdvice(data: string): string {
  return `put the key of its first deploy in ${rootKeyFile(data)} or GUNWALE_ROOT_KEY, or deploy a new cluster with another --name and --data.`;
}

function existingPlacement(inputs: Inputs): Placement | undefined {
  const { flags, deployed, record } = inputs;
  // A dry run cannot see the Worker and goes by the data folder.
  if (deployed === undefined && !flags.dryRun) return undefined;
  const text = bindingOf(inputs, 'GUNWALE_PLACEMENT')?.text ?? record.placement;
  if (text === undefined && bindingOf(inputs, 'GUNWALE_ROOT_KEY') && flags.locations === undefined)
    throw new UsageError(
      'The Worker has a root key but no GUNWALE_PLACEMENT: pass --locations, with the --replicas and --jurisdiction of its first deploy.',
    );
  try {
    return text === undefined ? undefined : parsePlacement(text);
  } catch (error) {
    throw new UsageError(`${(error as Error).message}. Correct the variable in the Cloudflare dashboard.`);
  }
}
