/**
 * Creates the missing CRDs of `gatewayApi`, and changes none that exists. It writes to storage, past admission, so that
 * they are established before the cluster serves or a command returns.
 */

import { recordsOf } from '../../keyspace/shared/pages.ts';
import { mapOf, objects } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { ownersAfter, withOwners } from '../../machinery/apply/managed-fields.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { decodeStored, encodeStored } from '../../machinery/codec/stored.ts';
import { establish } from '../../machinery/extensions/establish.ts';
import { GATEWAY_GROUP } from '../../machinery/meta/gateway.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { type Batch, type Keyspace, NoSpaceError, type Operation } from '../../protocol/storage/keyspace.ts';
import { builtinRow, namedAs } from '../admission/lookup.ts';
import type { Config } from '../config/index.ts';
import { keyOf } from '../resources/keys.ts';
import { kindTypeOf } from '../resources/managers.ts';
import { recordMeta, workOfPut } from '../resources/meta.ts';
import { workloadWork } from '../resources/workload-triggers/index.ts';
import { GATEWAY_DEFINITIONS, gatewayDefinitions } from './gateway-definitions.ts';

const ATTEMPTS = 20;
const GROUP_VERSION = 'apiextensions.k8s.io/v1';
const PREFIX = '/registry/apiextensions.k8s.io/customresourcedefinitions/';
const LIST = { prefix: PREFIX, limit: 0, consistency: { type: 'linearizable' } } as const;

const row = () => builtinRow(GROUP_VERSION, 'customresourcedefinitions');
const keyOfDefinition = ({ metadata }: KubeObject): string => keyOf(row(), '', metadata.name!);

/**
 * The definition as the API would store it, except that only its status has a manager, so that a server-side apply of
 * another copy meets no conflict. Without any manager, every field would belong to `before-first-apply`.
 */
function established(sent: KubeObject, others: readonly KubeObject[], now: Date): KubeObject {
  const spec = mapOf(sent.spec);
  const storedVersions = objects(spec.versions).flatMap(({ name, storage }) => (storage ? [name!] : []));
  const created = {
    ...sent,
    metadata: { ...sent.metadata, uid: crypto.randomUUID(), generation: 1, creationTimestamp: formatTime(now) },
    spec: { ...spec, conversion: { strategy: 'None' } },
    status: { conditions: [], acceptedNames: { plural: '', kind: '' }, storedVersions },
  };
  const object = { ...created, status: establish(created, others, formatTime(now))! };
  const writer = { manager: 'kube-apiserver', subresource: 'status', now };
  const options = { ...writer, groupVersion: GROUP_VERSION, kind: kindTypeOf(row()), resetFields: {} };
  return arrange(withOwners(object, ownersAfter(new Map(), created, object, options)));
}

function put(object: KubeObject, config: Config, now: Date): Operation {
  const [key, { value, tag }] = [keyOfDefinition(object), encodeStored(object)];
  const work = [...workOfPut(key, object, undefined, now, config), ...workloadWork({ object, now }, config)];
  return { type: 'put', key, value, meta: recordMeta(row(), object, tag), work };
}

async function namesInGroup(keyspace: Keyspace): Promise<string[]> {
  const names: string[] = [];
  for await (const { key } of recordsOf(keyspace, { ...LIST, keysOnly: true }))
    if (key.slice(key.indexOf('.', PREFIX.length) + 1) === GATEWAY_GROUP) names.push(key.slice(PREFIX.length));
  return names;
}

/** Only what tells which names these definitions hold, since a group may not fit in memory. */
async function holdersOfNames(keyspace: Keyspace, names: string[]): Promise<KubeObject[]> {
  const holders: KubeObject[] = [];
  for await (const record of recordsOf(keyspace, { ...LIST, selector: namedAs(names) })) {
    const { metadata, status } = decodeStored(record);
    holders.push(structuredClone({ metadata: { name: metadata.name! }, spec: { group: GATEWAY_GROUP }, status }));
  }
  return holders;
}

/** The batch that creates what is missing. Without a keyspace, the cluster is taken to be empty. */
export async function missingDefinitions(config: Config, keyspace: Keyspace | undefined, now: Date): Promise<Batch> {
  const names = config.gatewayApi && keyspace ? await namesInGroup(keyspace) : [];
  if (!config.gatewayApi || GATEWAY_DEFINITIONS.every((name) => names.includes(name)))
    return { conditions: [], operations: [] };
  const missing = (await gatewayDefinitions()).filter(({ metadata }) => !names.includes(metadata.name!));
  const others = keyspace && names.length > 0 ? await holdersOfNames(keyspace, names) : [];
  return {
    conditions: missing.map((definition) => ({ type: 'absent', key: keyOfDefinition(definition) })),
    operations: missing.map((definition) => put(established(definition, others, now), config, now)),
  };
}

export async function installDefinitions(config: Config, keyspace: Keyspace, now: Date): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const batch = await missingDefinitions(config, keyspace, now);
    if (batch.operations.length === 0 || (await keyspace.propose(batch)).ok) return;
  }
  throw new Error('creating the CRDs of Gateway API: another writer keeps winning');
}

/** For a start or a change of settings, which a full cluster must get too. The resync that follows keeps trying. */
export const installDefinitionsIfRoom = (config: Config, keyspace: Keyspace, now: Date): Promise<void> =>
  installDefinitions(config, keyspace, now).catch((error: unknown) => {
    if (!(error instanceof NoSpaceError)) throw error;
    logPlatformError('creating the CRDs of Gateway API', error);
  });
