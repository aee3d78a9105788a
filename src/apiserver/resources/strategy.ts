import {
  deepCopy,
  deepEqual,
  isObject,
  type JsonObject,
  type JsonValue,
  type KubeObject,
  omitEmpty,
} from '../../machinery/api/object.ts';
import type { Resource, Strategy } from '../../machinery/api/resource.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { plainValue } from '../../machinery/codec/json/json.ts';
import { decodeTyped } from '../../machinery/codec/typed.ts';
import { dropGatedFields } from './gated-fields.ts';
import { keepPath, removePath, setPath, type TablePath, tablePath } from './paths.ts';
import {
  assign,
  resetMetadata,
  resetMetadataForStatus,
  type StrategyContext,
  type StrategyHooks,
} from './strategies/hooks.ts';
import { strategyHooks } from './strategies/index.ts';

export type { StrategyContext } from './strategies/hooks.ts';

/** A row of the strategy table, its paths parsed. */
interface Compiled {
  removes: readonly TablePath[];
  /** Those outside the status, which updates remove too: fields of features that cannot be enabled. */
  disabled: readonly TablePath[];
  sets: readonly (readonly [TablePath, JsonValue])[];
  /** The whole status is the server's at creation. */
  clearsStatus: boolean;
  generation: boolean;
  keeps: readonly TablePath[];
}

/** Resources whose clients may set parts of the status at creation. */
const PARTIAL_STATUS: ReadonlySet<string> = new Set(['/nodes']);
const NONE: StrategyHooks = {};

const rowKey = (resource: Resource, subresource: string) =>
  subresource === ''
    ? `${resource.group}/${resource.resource}`
    : `${resource.group}/${resource.resource}/${subresource}`;

function compile(strategy: Strategy, key: string): Compiled {
  const owned = strategyHooks.get(key)?.ownsOnCreate ?? [];
  const entries = Object.entries(strategy.onCreate).filter(([path]) => !owned.includes(path.split(/[.[]/)[0]!));
  const status = entries.some(([path]) => path.startsWith('status.')) && !PARTIAL_STATUS.has(key);
  const others = entries.filter(([path]) => path !== 'metadata.generation' && !(status && path.startsWith('status.')));
  const removes = others.filter(([, value]) => value === null).map(([path]) => tablePath(path));
  return {
    removes,
    disabled: removes.filter(([first]) => first!.key !== 'status' && first!.key !== 'metadata'),
    sets: others.filter(([, value]) => value !== null).map(([path, value]) => [tablePath(path), value as JsonValue]),
    clearsStatus: status,
    generation: entries.some(([path]) => path === 'metadata.generation'),
    keeps: strategy.keepsOld.map((path) => tablePath(path.replace(/\[\]$/, ''))),
  };
}

/** Isolate cache of the built-in strategies. */
const cache = new Map<Strategy, Compiled>();

function compiledOf(resource: Resource, subresource = ''): Compiled {
  const strategy = strategyOf(resource, subresource);
  if (!cache.has(strategy))
    cache.set(strategy, compile(strategy, rowKey(resource, strategy === resource.strategy ? '' : subresource)));
  return cache.get(strategy)!;
}

/** The strategy of an endpoint: of the resource, or of its subresource. */
export function strategyOf(resource: Resource, subresource: string): Strategy {
  return (subresource === '' ? undefined : resource.subresourceStrategies.get(subresource)) ?? resource.strategy;
}

const hooksOf = (resource: Resource, subresource: string): StrategyHooks =>
  resource.custom === undefined ? (strategyHooks.get(rowKey(resource, subresource)) ?? NONE) : NONE;

/** Defaults that the table of defaults cannot say, in place; part of decoding. */
export function applyStrategyDefaults(resource: Resource, subresource: string, object: KubeObject): void {
  hooksOf(resource, subresource).applyDefaults?.(object);
}

/** The status of an object that nothing has been said about yet, as the kind always shows it. */
function emptyStatus(resource: Resource): JsonValue | undefined {
  const value = { kind: resource.kind, apiVersion: resource.groupVersion, metadata: {} };
  return decodeTyped(plainValue(value), resource.groupVersion, resource.kind, resource.release).object.status;
}

/** The name that an object of the resource gets which was sent without any; undefined where it must have one. */
export const defaultName = (resource: Resource): string | undefined =>
  resource.custom === undefined ? hooksOf(resource, '').defaultName?.() : undefined;

/** Clears and sets what a client cannot decide about a new object, in place (upstream's PrepareForCreate). */
export function prepareForCreate(resource: Resource, object: KubeObject, context: StrategyContext): void {
  if (resource.custom !== undefined) {
    if (resource.subresources.has('status')) delete object.status;
    object.metadata.generation = 1;
    return;
  }
  const table = compiledOf(resource);
  for (const path of table.removes) removePath(object, path);
  if (table.clearsStatus && !isEmptyStatus(object.status)) {
    assign(object, 'status', emptyStatus(resource));
  }
  for (const [path, value] of table.sets) setPath(object, path, value === '<now>' ? formatTime(context.now) : value);
  dropGatedFields(resource, object, undefined, context.gates);
  if (table.generation) object.metadata.generation = 1;
  hooksOf(resource, '').prepareForCreate?.(object, context);
}

const isEmptyStatus = (status: JsonValue | undefined) =>
  status === undefined || (isObject(status) && Object.keys(status).length === 0);

/**
 * Takes back what an update through this endpoint cannot change, and raises the generation when what it counts has
 * changed, in place (upstream's PrepareForUpdate). `metadata.generation` must already be the old one.
 */
export function prepareForUpdate(
  resource: Resource,
  subresource: string,
  object: KubeObject,
  old: KubeObject,
  context: StrategyContext,
): void {
  if (resource.custom !== undefined) {
    prepareCustom(resource, subresource, object, old);
    return;
  }
  const strategy = strategyOf(resource, subresource);
  const hooks = hooksOf(resource, subresource);
  const partOfPod = subresource === 'ephemeralcontainers' || subresource === 'resize';
  if (!partOfPod) {
    for (const path of compiledOf(resource, subresource).keeps) {
      if (path.length === 1 && path[0]!.key === 'metadata')
        (hooks.resetMetadata ?? resetMetadataForStatus)(object, old);
      else keepPath(object, old, path);
    }
  }
  const isChanged = (): boolean => strategy.generationRises.some((part) => hasChanged(resource, part, object, old));
  const isChangedAsSent = hooks.countsDroppedFields === true && isChanged();
  if (subresource !== 'status') for (const path of compiledOf(resource).disabled) removePath(object, path);
  dropGatedFields(resource, object, old, context.gates);
  hooks.prepareForUpdate?.(object, old, context);
  if (isChangedAsSent || isChanged()) object.metadata.generation = (old.metadata.generation ?? 0) + 1;
  hooks.afterGeneration?.(object, old, context);
}

const isNothing = (value: unknown) =>
  value === undefined || value === null || (Array.isArray(value) && value.length === 0);

/** Resources of which upstream compares what counts by Go's reflect, which tells an empty list from none. */
const TOLD_EXACTLY: ReadonlySet<string> = new Set([
  'networkpolicies',
  'mutatingwebhookconfigurations',
  'validatingwebhookconfigurations',
]);

function hasChanged(resource: Resource, part: string, object: KubeObject, old: KubeObject): boolean {
  if (part !== 'metadata.labels/annotations') {
    const now = object[part] ?? null;
    if (TOLD_EXACTLY.has(resource.resource) && omitEmpty(now) !== now) return true;
    return !deepEqual(object[part], old[part]) && !(isNothing(object[part]) && isNothing(old[part]));
  }
  // The table tells that one of the two counts; deployments watch annotations, endpoint slices labels.
  const key = resource.group === 'apps' ? 'annotations' : 'labels';
  return !deepEqual(
    (object.metadata[key] as JsonObject | undefined) ?? {},
    (old.metadata[key] as JsonObject | undefined) ?? {},
  );
}

function prepareCustom(resource: Resource, subresource: string, object: KubeObject, old: KubeObject): void {
  if (subresource === 'status') {
    const { status } = object;
    for (const key of Object.keys(object)) if (key !== 'metadata') delete object[key];
    for (const [key, value] of Object.entries(old)) {
      if (key !== 'metadata' && key !== 'status' && value !== undefined) object[key] = deepCopy(value);
    }
    if (status !== undefined) object.status = status;
    resetMetadata(object, old);
    return;
  }
  const apart = resource.subresources.has('status');
  if (apart) assign(object, 'status', old.status && deepCopy(old.status));
  const bare = ({ metadata: _m, status, ...rest }: KubeObject): JsonObject =>
    apart || status === undefined ? rest : { ...rest, status };
  if (!deepEqual(bare(object), bare(old))) object.metadata.generation = (old.metadata.generation ?? 0) + 1;
}
