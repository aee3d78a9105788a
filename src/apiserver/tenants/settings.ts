/** The record that holds a cluster's settings and keys: a JWE under a key derived from the root key. */

import { CompactEncrypt, compactDecrypt, decodeProtectedHeader } from 'jose';
import type { ShardSpec } from '../../keyspace/shared/shards.ts';
import { at, text, texts } from '../../machinery/api/fields.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { DEFAULT_RELEASE, isRelease, type Release, releaseOf } from '../../machinery/api/releases.ts';
import { keyPairFault } from '../../machinery/certificates/key-pair.ts';
import { withCause } from '../../machinery/status/server-causes.ts';
import {
  badRequest,
  requestEntityTooLarge,
  type StatusError,
  serviceUnavailable,
} from '../../machinery/status/status.ts';
import { traitsOfName } from '../../protocol/cluster-traits.ts';
import type { Placement } from '../../protocol/groups/placement.ts';
import { MAX_QUOTA_BYTES } from '../../protocol/groups/replica-settings.ts';
import { ShardAbsentError } from '../../protocol/storage/keyspace.ts';
import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import { frontProxyError } from '../config/authn/front-proxy.ts';
import { type Config, parseConfig, SETTING_NAMES } from '../config/index.ts';
import { keptProtections, type Protection } from '../config/protections.ts';
import type { ApiSettings } from '../config/served-apis.ts';
import type { ClusterSpec, ClusterStatus } from './cluster-resource.ts';
import type { EncryptionSettings } from './encryption/settings.ts';
import { MAX_SETTINGS_BYTES } from './management.ts';
import type { KeyPair, SigningKey } from './pki.ts';
import { randomSecret, settingsKeys } from './root-key.ts';

/** Not derived from the root key, so that a wrong key finds the existing cluster instead of creating another. */
export const DEFAULT_TENANT = 'default' as TenantUid;
export const SYSTEM_TENANT = 'system' as TenantUid;

const HEADER = { alg: 'A256KW', enc: 'A256GCM' };
/** Older code ignores what it does not know, so another release, `offline` and shards each have a format that it refuses. */
const FORMATS = { defaultRelease: 1, otherRelease: 2, offline: 3, shards: 4 };

/** From the check of a change of version until it is applied: writes that would prevent it are refused. See `management/versions/fence.ts`. */
export interface VersionFence {
  to: ApiSettings;
  /** In ms since the epoch. */
  until: number;
  /** Of the Cluster object that asks for the change. The run for an earlier one leaves the fence up. */
  generation?: number | undefined;
  /** The objects that have not changed since this revision have passed the check. */
  checked?: { from: ApiSettings; revision: number };
}

/** The state that a suspension has interrupted, or else the current one. */
export const underlyingState = (stored: StoredSettings | undefined): StoredSettings['state'] =>
  stored?.interrupted ?? stored?.state;

export interface StoredSettings extends Pick<ClusterSpec, 'limits' | 'egress'> {
  /** While set, clients and control loops are refused. `deleted` is final. */
  state?: 'provisioning' | 'restoring' | 'suspended' | 'deleted';
  /** While suspended: the state to resume in. */
  interrupted?: 'provisioning' | 'restoring';
  /** Absent: the default release. It is not among `settings`, so that replacing those cannot change it. */
  kubernetesVersion?: Release;
  /** In `default`, whose version has several sources: what each has last asked for. Each request is applied once. */
  requestedVersions?: { config?: Release; spec?: Release };
  fence?: VersionFence;
  /** Of the Cluster object that last suspended it. Release 0.3.0 stops its runs for earlier ones by this. */
  generation?: number | undefined;
  /** A digest of the owner's name. Absent for the operator's clusters. */
  owner?: string;
  /** Of a cluster that was restored after its deletion: the tenant uid that it had first. */
  originalUid?: string | undefined;
  /** As created. */
  placement: Placement;
  /** Where the replicas are after a move. */
  moved?: { placement: Placement; members: number[] };
  /** Besides `main`. Absent: those of the settings' source. */
  shards?: ShardSpec[] | undefined;
  /** While resources move between shards, the cluster must not serve. `to` is the next map, until that is in force. */
  resharding?: { to?: ShardSpec[] | undefined } | undefined;
  /** Groups that are still to be purged. */
  retiredShards?: ShardSpec[] | undefined;
  /** Stored before the copy ends, so that an interrupted run still reports it. */
  eventsLeftOut?: ClusterStatus['eventsLeftOut'];
  /** What the operator set: top-level fields of {@link Config}, before defaults. */
  settings: Record<string, unknown>;
  /** A clone's settings from its source; a top-level field of `settings` replaces the one here. */
  inherited?: Record<string, unknown>;
  /** Records that the cluster holds objects of a live one. Each is on unless the settings explicitly turn it off. */
  protections?: Protection[];
  /** How clients reached the deployment when the cluster was created. */
  deployment?: Partial<Config>;
  /** In `system`: the origin of the request that created it. */
  origin?: string;
  encryption?: EncryptionSettings;
  /** The Cluster's `spec.nodes`. Absent if it has never had any. */
  nodes?: number | undefined;
  /** Set by the first join token. */
  nodeAgents?: boolean;
  /** In `system`: root keys that stored snapshots may still need. */
  retiredRootKeys?: string[];
  /** Accepted by `default` only. */
  adminToken: string;
  keys: {
    ca: KeyPair;
    frontProxyCA: KeyPair;
    frontProxy: KeyPair;
    serviceAccount: SigningKey[];
    /** During a rotation: the previous CA's certificate, its certificate for calls to kubelets, and the next front proxy keys. */
    retiringCA?: string;
    retiringKubeletClient?: Identity;
    nextFrontProxy?: { ca: KeyPair; client: KeyPair };
  };
}

/** Empty unless the cluster is a copy. `default` becomes one only by a restore. */
export function protectionsOf(name: string, stored: StoredSettings | undefined): Protection[] {
  if (traitsOfName(name).hasDeploymentSettings) return stored?.protections ?? [];
  return keptProtections({ ...stored?.inherited, ...stored?.settings }, stored?.protections);
}

/** The settings that follow from `spec.nodes`. The controllers outlast the nodes, to clear away their pods. */
export function nodeSettings(stored: StoredSettings | undefined): Partial<Config> {
  if (stored?.nodes === undefined) return {};
  return { workloadControllers: true, ...(stored.nodes > 0 && { containerNodes: stored.nodes, simulatedNodes: 0 }) };
}

/** Begins or ends an operation that stops the cluster. A suspended cluster stays suspended. */
export function withState(stored: StoredSettings, state: StoredSettings['interrupted']): StoredSettings {
  return stored.state === 'suspended' ? { ...stored, interrupted: state } : { ...stored, state };
}

export const withVersion = (stored: StoredSettings, kubernetesVersion: Release | undefined): StoredSettings =>
  kubernetesVersion === undefined || kubernetesVersion === releaseOf(stored)
    ? stored
    : { ...stored, kubernetesVersion };

/** Without the fence, and with the setting `kubernetesVersion` in its own field. */
export function normalized({ fence: _, ...stored }: StoredSettings): StoredSettings {
  const { kubernetesVersion, ...settings } = stored.settings;
  return kubernetesVersion === undefined
    ? stored
    : { ...stored, settings, kubernetesVersion: kubernetesVersion as Release };
}

const OF_DEPLOYMENT = 'it belongs to the deployment';
/** Settings that only `default` takes, and why. */
const RESERVED: Readonly<Record<string, string>> = {
  explicitIdentity: OF_DEPLOYMENT,
  maxRequestsInflight: OF_DEPLOYMENT,
  maxMutatingRequestsInflight: OF_DEPLOYMENT,
  storageQuotaBytes: 'use spec.limits.storage',
  serviceAccountKeys: 'use serviceAccountSigningKey',
  proxyClientIssuer: 'it is generated',
  frontProxyCA: 'use authentication.requestHeader',
};

/** Leaves out what {@link tenantSettingsError} would reject by name, and the CA of what may be another deployment. */
export const portableSettings = ({ serverCA: _, ...settings }: Record<string, unknown>): Record<string, unknown> =>
  Object.fromEntries(Object.entries(settings).filter(([name]) => SETTING_NAMES.includes(name) && !(name in RESERVED)));

/** Why these cannot be the settings of a cluster other than `default`; undefined if they can. */
export function tenantSettingsError(
  settings: Record<string, unknown>,
  kubernetesVersion?: Release,
): string | undefined {
  for (const name of Object.keys(settings)) {
    if (!SETTING_NAMES.includes(name)) return `unknown setting ${JSON.stringify(name)}`;
    if (name in RESERVED) return `${name} cannot be set: ${RESERVED[name]}`;
  }
  // A duration alone keeps the generated CA.
  const clusterSigning = settings.clusterSigning && { certificate: '', key: '', ...settings.clusterSigning };
  try {
    const tenant = { uid: 'any', name: 'any', replicas: [1] };
    const config = parseConfig(JSON.stringify({ kubernetesVersion, ...settings, clusterSigning, tenant }));
    const { certificate, key } = (settings.clusterSigning ?? {}) as Partial<Identity>;
    return (
      pairError('clusterSigning', (certificate ?? key) === undefined ? undefined : config.clusterSigning) ??
      pairError('proxyClient', config.proxyClient) ??
      pairError('kubelet.identity', config.kubelet.identity)
    );
  } catch (error) {
    return (error as Error).message;
  }
}

function proxyTrustOf(settings: object | undefined): Parameters<typeof frontProxyError>[0] {
  const proxy = at(settings as JsonObject, 'authentication', 'requestHeader');
  const requestHeader = { clientCA: text(at(proxy, 'clientCA')), allowedNames: texts(at(proxy, 'allowedNames')) };
  return { clientCA: text(at(settings as JsonObject, 'clientCA')), authentication: { requestHeader } };
}

/** Why a change of the front proxy or the client CAs is unsafe. What is stored may stay. */
export function frontProxyChangeError(settings: object, before: object | undefined): string | undefined {
  const trust = proxyTrustOf(settings);
  return JSON.stringify(trust) === JSON.stringify(proxyTrustOf(before)) ? undefined : frontProxyError(trust);
}

/** Why a deployment cannot hold these settings of any cluster; undefined if it can. */
export function capacityError(settings: Record<string, unknown>): StatusError | undefined {
  if (jsonBytes(settings).length > MAX_SETTINGS_BYTES)
    return requestEntityTooLarge(`the settings exceed ${MAX_SETTINGS_BYTES} bytes`);
  if (Number(settings.storageQuotaBytes) > MAX_QUOTA_BYTES)
    return badRequest('storageQuotaBytes may be at most 8 GiB, because a Durable Object holds 10 GB');
  return undefined;
}

type Identity = NonNullable<Config['proxyClient']>;

function pairError(field: string, pair: Identity | undefined): string | undefined {
  const fault = pair && keyPairFault(pair.certificate, pair.key);
  return fault && `${field}: ${fault}`;
}

/** For `catch`: a read of a cluster that does not exist gives undefined. */
export function ifAbsent(error: unknown): undefined {
  if (!(error instanceof ShardAbsentError)) throw error;
}

export const generateAdminToken = (): string => `gunwale-admin-${randomSecret()}`;

/** The record of a new cluster. */
export async function generateSettings(placement: Placement, algorithm?: 'RS256' | 'ES256'): Promise<StoredSettings> {
  const pki = await import('./pki.ts');
  const frontProxyCA = await pki.makeAuthority('gunwale-front-proxy-ca');
  const keys = {
    ca: await pki.makeAuthority(),
    frontProxyCA,
    // A deployment has no restart at which to renew it.
    frontProxy: await pki.makeFrontProxyClient(frontProxyCA, pki.CA_LIFETIME_MS),
    serviceAccount: [await pki.makeServiceAccountKey(algorithm)],
  };
  return { placement, settings: {}, adminToken: generateAdminToken(), keys };
}

function formatOf(stored: StoredSettings): number {
  if (stored.shards?.length || stored.resharding || stored.retiredShards?.length) return FORMATS.shards;
  if ({ ...stored.inherited, ...stored.settings }.offline === true) return FORMATS.offline;
  return releaseOf(stored) === DEFAULT_RELEASE ? FORMATS.defaultRelease : FORMATS.otherRelease;
}

/** The format in a record's header. */
export function storedFormat(value: Uint8Array): number {
  if (decodeVersionOnly(value) !== undefined) return FORMATS.otherRelease;
  return decodeProtectedHeader(new TextDecoder().decode(value)).version as number;
}

export async function encryptSettings(
  stored: StoredSettings,
  rootKey: string,
  tenant = DEFAULT_TENANT,
): Promise<Uint8Array> {
  const encoder = new TextEncoder();
  const version = formatOf(stored);
  const jwe = new CompactEncrypt(jsonBytes(stored)).setProtectedHeader({ ...HEADER, version });
  return encoder.encode(await jwe.encrypt((await settingsKeys(rootKey, tenant))[0]!));
}

/** Throws 503 for a wrong root key or a newer format. */
export async function decryptSettings(
  value: Uint8Array,
  rootKey: string,
  tenant = DEFAULT_TENANT,
): Promise<StoredSettings> {
  return decryptSettingsWith(value, await settingsKeys(rootKey, tenant));
}

export async function decryptSettingsWith(value: Uint8Array, keys: Uint8Array[]): Promise<StoredSettings> {
  const decoder = new TextDecoder();
  const jwe = decoder.decode(value);
  if (!Object.values(FORMATS).includes(decodeProtectedHeader(jwe).version as number))
    throw serviceUnavailable('The settings were stored by a newer version of Gunwale: deploy that version again.');
  const options = { keyManagementAlgorithms: [HEADER.alg] };
  const opened = await Promise.any(keys.map((key) => compactDecrypt(jwe, key, options))).catch(() => undefined);
  if (opened === undefined)
    throw withCause(
      'RootKeyMismatch',
      serviceUnavailable(
        'GUNWALE_ROOT_KEY is not the root key that this cluster was created with: upload the original one with "wrangler secret put GUNWALE_ROOT_KEY".',
      ),
    );
  return withKnownRelease(parseJsonBytes<StoredSettings>(opened.plaintext));
}

/** Throws 503 for a release that this code lacks. */
export function withKnownRelease<T extends Pick<StoredSettings, 'kubernetesVersion'>>(stored: T): T {
  if (isRelease(releaseOf(stored))) return stored;
  throw serviceUnavailable(
    `The cluster is Kubernetes ${stored.kubernetesVersion}, which needs a newer version of Gunwale: deploy that version again.`,
  );
}

/** A deployment without a root key stores nothing but the version, as plain JSON. Older code refuses such a record. */
export const encodeVersionOnly = ({ kubernetesVersion, fence }: StoredSettings): Uint8Array =>
  jsonBytes({ kubernetesVersion, fence });

/** Undefined for an encrypted record. */
export function decodeVersionOnly(value: Uint8Array): Pick<StoredSettings, 'kubernetesVersion' | 'fence'> | undefined {
  if (value[0] !== '{'.charCodeAt(0)) return undefined;
  const { kubernetesVersion, fence } = parseJsonBytes<StoredSettings>(value);
  return withKnownRelease({ kubernetesVersion, fence });
}
