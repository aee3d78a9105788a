/** Turns the devices that were found for a claim into its `status.allocation`. */
import { MAX_ALLOCATION_CONFIGS } from '../../../machinery/api/claim-limits.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, objects, size, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../../machinery/api/object.ts';
import type { Catalog, Selection } from './candidates.ts';
import { type Alternative, isNamedBy } from './requests.ts';

const withoutEmpty = (fields: Record<string, JsonValue | undefined>): JsonObject =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined && (typeof value !== 'object' || size(value) > 0)),
  );

const resultOf = ({ alternative, device: { pool, spec }, shares }: Selection): JsonObject =>
  withoutEmpty({
    request: alternative.name,
    driver: pool.driver,
    pool: pool.name,
    device: spec.name,
    adminAccess: alternative.isAdmin || undefined,
    tolerations: alternative.tolerations,
    bindingConditions: spec.bindingConditions,
    bindingFailureConditions: spec.bindingFailureConditions,
    shareID: shares && crypto.randomUUID(),
    consumedCapacity: shares && Object.fromEntries(shares.map(({ capacity, quantity }) => [capacity, quantity])),
  });

/** Undefined if all nodes reach the devices. */
function nodeSelectorOf(selections: readonly Selection[], node: string): JsonObject | undefined {
  if (selections.some(({ device }) => device.location.nodeName !== undefined || device.spec.bindsToNode === true))
    return { nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [node] }] }] };
  const terms = selections.flatMap(({ device }) => objects(at(device.location, 'nodeSelector', 'nodeSelectorTerms')));
  const keyOf = ({ key, operator, values }: JsonObject): string =>
    JSON.stringify([key, operator, [...new Set(texts(values))].sort()]);
  const merged = (field: string): JsonObject[] => {
    const requirements = [...new Set(terms)].flatMap((term) => objects(term[field]));
    return [...Map.groupBy(requirements, keyOf).values()].map(([first]) => first!);
  };
  const term = withoutEmpty({ matchExpressions: merged('matchExpressions'), matchFields: merged('matchFields') });
  return size(term) > 0 ? { nodeSelectorTerms: [term] } : undefined;
}

/** Unless `isCompact`, a config is repeated for each request that it names. */
function claimConfigs(spec: JsonObject, chosen: readonly Alternative[], isCompact: boolean): JsonObject[] {
  return objects(spec.config).flatMap((config) => {
    const names = texts(config.requests);
    const uses = names.length === 0 ? 1 : chosen.filter((one) => isNamedBy(names, one)).length;
    return Array.from({ length: isCompact ? Math.min(uses, 1) : uses }, () => ({ source: 'FromClaim', ...config }));
  });
}

/** The configs of the classes, then those of the claim. */
function configsOf({ classes, features }: Catalog, spec: JsonObject, chosen: readonly Alternative[]): JsonObject[] {
  const isCompact = isEnabled(features, 'CompactDeviceConfigs');
  const ofClasses = [...Map.groupBy(chosen, ({ className }) => className)].flatMap(([className, users]) =>
    objects(at(classes.get(className), 'spec', 'config')).map(
      (config): JsonObject => ({ source: 'FromClass', requests: users.map(({ name }) => name), ...config }),
    ),
  );
  const repeated = claimConfigs(spec, chosen, isCompact);
  const ofClaim =
    ofClasses.length + repeated.length > MAX_ALLOCATION_CONFIGS ? claimConfigs(spec, chosen, true) : repeated;
  return [...ofClasses, ...ofClaim].map((config) => {
    const { requests, ...rest } = config;
    return isCompact && chosen.every((one) => isNamedBy(texts(requests), one)) ? rest : config;
  });
}

/** `spec` is the claim's `spec.devices`. */
export function allocationOf(
  catalog: Catalog,
  spec: JsonObject,
  selections: readonly Selection[],
  node: string,
  timestamp: string,
): JsonObject {
  const chosen = [...new Set(selections.map(({ alternative }) => alternative))];
  return {
    devices: withoutEmpty({ results: selections.map(resultOf), config: configsOf(catalog, spec, chosen) }),
    ...withoutEmpty({
      nodeSelector: nodeSelectorOf(selections, node),
      allocationTimestamp: isEnabled(catalog.features, 'DRADeviceBindingConditions') ? timestamp : undefined,
    }),
  };
}
