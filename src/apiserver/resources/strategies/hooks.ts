import type { Features } from '../../../machinery/api/features.ts';
import type { UserInfo } from '../../../machinery/api/identity.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';

/** What a strategy may look at besides the objects. */
export interface StrategyContext {
  now: Date;
  user: UserInfo;
  gates?: Features | undefined;
  /** Texts of Warning headers, which a strategy may add to. */
  warnings: string[];
}

/** What one endpoint does beyond its row of the strategy table. All change `object` in place. */
export interface StrategyHooks {
  /** A name for an object that was sent without any. */
  defaultName?: () => string;
  /** Runs after the table, before validation. */
  prepareForCreate?: (object: KubeObject, context: StrategyContext) => void;
  /** Runs after the table, before the generation is compared and before validation. */
  prepareForUpdate?: (object: KubeObject, old: KubeObject, context: StrategyContext) => void;
  /** Replaces {@link resetMetadataForStatus} where the table keeps the whole metadata. */
  resetMetadata?: (object: KubeObject, old: KubeObject) => void;
  /** The generation also rises for a change that is then dropped, because its feature is disabled. */
  countsDroppedFields?: boolean;
  /** Runs once the generation has been compared. */
  afterGeneration?: (object: KubeObject, old: KubeObject, context: StrategyContext) => void;
  /** Defaults that depend on more than the table of defaults can say; part of decoding. */
  applyDefaults?: (object: KubeObject) => void;
  /** The table's paths of these roots are the hook's business. */
  ownsOnCreate?: readonly string[];
}

/** Sets a key, or removes it when there is no value. */
export function assign(object: JsonObject, key: string, value: JsonValue | undefined): void {
  if (value === undefined) delete object[key];
  else object[key] = value;
}

/**
 * Takes the metadata back to that of `old`, all but what each write brings along: for endpoints that change another
 * part only.
 */
export function resetMetadata(object: KubeObject, old: KubeObject): void {
  const { managedFields, resourceVersion } = object.metadata;
  object.metadata = { ...old.metadata };
  assign(object.metadata, 'managedFields', managedFields);
  assign(object.metadata, 'resourceVersion', resourceVersion);
}

const RESET_KEYS = ['deletionTimestamp', 'generation', 'labels', 'annotations', 'finalizers', 'ownerReferences'];

/** As {@link resetMetadata}, but leaves the object's identity to validation (upstream's ResetObjectMetaForStatus). */
export function resetMetadataForStatus({ metadata }: KubeObject, old: KubeObject): void {
  for (const key of RESET_KEYS) assign(metadata, key, old.metadata[key]);
}
