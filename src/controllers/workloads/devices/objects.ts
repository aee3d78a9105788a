/** The views of claims, slices, classes and taint rules, which the scheduler and taint eviction share. */

import { deviceKey } from '../../../apiserver/admission/device-access.ts';
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import type { Config } from '../../../apiserver/config/index.ts';
import { servedApis } from '../../../apiserver/config/served-apis.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { controllerOf, isDeleting } from '../../../apiserver/resources/controlled.ts';
import { collectionPrefix } from '../../../apiserver/resources/keys.ts';
import { podClaimOf } from '../../../machinery/api/extended-resource-claims.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, condition, mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { stringifyJson } from '../../../machinery/codec/json/json.ts';
import { firstByKey } from '../../../util/lists.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { readList, readView } from '../../runtime/views.ts';

const GROUP = 'resource.k8s.io';
/** An event holds no more. */
const MAX_MESSAGE = 1_024;

export const resourceClaims: Resource = builtinRow(`${GROUP}/v1`, 'resourceclaims');
export const resourceSlices: Resource = builtinRow(`${GROUP}/v1`, 'resourceslices');
const deviceClasses = builtinRow(`${GROUP}/v1`, 'deviceclasses');

/** Undefined in a cluster without them. */
export function taintRules(config: Config): Resource | undefined {
  if (!isEnabled(config, 'DRADeviceTaintRules')) return undefined;
  const rows = ['v1', 'v1beta2', 'v1alpha3'].map((version) => servedApis(config).get(`${GROUP}/${version}`));
  return rows.map((served) => served?.get('devicetaintrules')).find((row) => row !== undefined);
}

export interface Allocation {
  results: JsonObject[];
  nodeSelector: JsonValue | undefined;
  /** In milliseconds, if it is known. */
  allocatedAt: number | undefined;
  /** Whether the binding conditions of its devices are met, or else the failure that a driver reports. */
  binding: 'ready' | 'pending' | { reason: string; message: string };
}

export interface Claim {
  /** Its identity and finalizers, enough for writes. */
  object: KubeObject;
  isDeleting: boolean;
  /** The uid of its controller. */
  owner: string | undefined;
  /** It was made for the extended resources of its owner. */
  isExtended: boolean;
  /** The JSON of `spec.devices`, which is equal for claims from one template. Empty once nothing depends on it. */
  spec: string;
  allocation: Allocation | undefined;
  /** The uids in `reservedFor`. */
  consumers: string[];
}

function bindingOf(results: readonly JsonObject[], statuses: readonly JsonObject[]): Allocation['binding'] {
  const reported = firstByKey(statuses, deviceKey);
  const conditionsOf = (field: string): (JsonObject | undefined)[] =>
    results.flatMap((result) =>
      texts(result[field]).map((type) => condition(reported.get(deviceKey(result))?.conditions, type)),
    );
  const failure = conditionsOf('bindingFailureConditions').find((one) => one?.status === 'True');
  if (failure !== undefined)
    return { reason: text(failure.reason), message: text(failure.message).slice(0, MAX_MESSAGE) };
  return conditionsOf('bindingConditions').every((one) => one?.status === 'True') ? 'ready' : 'pending';
}

/** `statuses` are those of the claim's devices. */
export function summarizeAllocation(allocation: JsonValue, statuses: readonly JsonObject[] = []): Allocation {
  const results = objects(at(allocation, 'devices', 'results'));
  return {
    results,
    nodeSelector: at(allocation, 'nodeSelector'),
    allocatedAt: Date.parse(text(at(allocation, 'allocationTimestamp'))) || undefined,
    binding: bindingOf(results, statuses),
  };
}

export function summarizeClaim(claim: KubeObject): Claim {
  const { name = '', namespace = '', uid = '', resourceVersion = '', finalizers = [] } = claim.metadata;
  const { allocation, devices, reservedFor } = mapOf(claim.status);
  const isExtended = podClaimOf(claim) !== undefined;
  return {
    object: { metadata: { name, namespace, uid, resourceVersion, finalizers } },
    isDeleting: isDeleting(claim),
    owner: controllerOf(claim)?.uid,
    isExtended,
    spec: allocation === undefined || isExtended ? stringifyJson(mapOf(at(claim, 'spec', 'devices'))) : '',
    allocation: allocation === undefined ? undefined : summarizeAllocation(allocation, objects(devices)),
    consumers: objects(reservedFor).map((consumer) => text(consumer.uid)),
  };
}

/** The name may be one that no claim can have. */
export const claimKey = (namespace: string, name = ''): string =>
  collectionPrefix(resourceClaims, namespace, []) + name;

/** By {@link claimKey}. */
export const readClaims = (cluster: ControllerClient): Promise<ReadonlyMap<string, Claim>> =>
  readView(cluster, { name: 'devices', resource: resourceClaims, filter: {}, summarize: summarizeClaim });

function withoutBookkeeping({ metadata, spec, status }: KubeObject): KubeObject {
  const { name = '', uid = '', resourceVersion = '', generation = 0, creationTimestamp = '' } = metadata;
  return { metadata: { name, uid, resourceVersion, generation, creationTimestamp }, spec, status };
}

const readAll = async (cluster: ControllerClient, resource: Resource | undefined): Promise<KubeObject[]> =>
  resource ? readList(cluster, { name: 'devices', resource, filter: {}, summarize: withoutBookkeeping }) : [];

/** In the order of their names. */
export const readSlices = (cluster: ControllerClient): Promise<KubeObject[]> => readAll(cluster, resourceSlices);

export const readTaintRules = (cluster: ControllerClient): Promise<KubeObject[]> =>
  readAll(cluster, taintRules(cluster.connection.config));

export const readClasses = async (cluster: ControllerClient): Promise<ReadonlyMap<string, KubeObject>> =>
  firstByKey(await readAll(cluster, deviceClasses), nameOf);
