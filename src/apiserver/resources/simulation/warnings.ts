/** Tells the writer of a pod or workload about simulation annotations that cannot have the effect that they ask for. */
import { at, mapOf, objects, pathKeys, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import { POD_SPEC_PATHS } from '../../../machinery/api/pod-spec-paths.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import {
  SIMULATE,
  SIMULATE_CONTAINER,
  SIMULATE_DURATION,
  SIMULATE_LOAD,
  SIMULATE_USAGE,
} from '../../../machinery/meta/simulation.ts';
import { runsWorkloads } from '../../config/fields/workloads.ts';
import type { Config } from '../../config/index.ts';
import { containerNamesOf, SCRIPT_ANNOTATIONS, scriptOf } from './script.ts';
import { AMOUNTS_RULE, LOADED_KINDS, parseAmounts } from './usage.ts';

const POD_ANNOTATIONS = [...SCRIPT_ANNOTATIONS, SIMULATE_USAGE, SIMULATE_LOAD];
const MAX_WARNINGS = 10;

const ownAnnotations = (holder: JsonValue | undefined): JsonObject =>
  Object.fromEntries(
    Object.entries(mapOf(at(holder, 'metadata', 'annotations'))).filter(([key]) => key.startsWith(SIMULATE)),
  );

function amountsFault(value: string, template: JsonObject, { simulatedMetrics }: Config): string | undefined {
  const initContainers = objects(at(template, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy);
  const [amounts, names] = [parseAmounts(value), containerNamesOf({ ...mapOf(template.spec), initContainers })];
  if (amounts === undefined) return AMOUNTS_RULE;
  const unknown = amounts.find(({ container }) => container !== undefined && !names.has(container));
  if (unknown !== undefined)
    return `names the container ${unknown.container}, which is no container or sidecar of the pod`;
  return simulatedMetrics ? undefined : 'has no effect without --simulated-metrics';
}

function isProbed(template: JsonObject): boolean {
  const { containers: names } = scriptOf(template);
  const lists = names === undefined ? ['containers'] : ['containers', 'initContainers'];
  return lists
    .flatMap((list) => objects(at(template, 'spec', list)))
    .some(
      (one) => names?.has(text(one.name)) !== false && (one.startupProbe ?? one.readinessProbe ?? one.livenessProbe),
    );
}

/** `template` is the pod or its template, and `holder` is that or the workload around it. */
function faultsOf(holder: JsonObject, template: JsonObject, config: Config): string[] {
  return Object.entries(ownAnnotations(holder)).flatMap(([key, value]) => {
    const fault = (rest: string | undefined): string[] => (rest === undefined ? [] : [`the annotation ${key} ${rest}`]);
    if (!POD_ANNOTATIONS.includes(key)) return fault(`is unknown. These are known: ${POD_ANNOTATIONS.join(', ')}`);
    if (holder !== template && (key !== SIMULATE_LOAD || !LOADED_KINDS.has(text(holder.kind))))
      return fault('has no effect here: it belongs in the metadata of the pod template');
    const { behavior, duration } = scriptOf(template);
    if (key === SIMULATE_CONTAINER && behavior === '' && duration === undefined)
      return fault(`has no effect without ${SIMULATE} or ${SIMULATE_DURATION}`);
    if (key === SIMULATE && behavior === 'unhealthy' && !isProbed(template))
      return fault('fails no probe, because the containers that it applies to have none');
    return SCRIPT_ANNOTATIONS.includes(key) ? [] : fault(amountsFault(text(value), template, config));
  });
}

export function simulationWarnings(config: Config, resource: Resource, object: KubeObject, old?: KubeObject): string[] {
  const specPath = runsWorkloads(config) ? POD_SPEC_PATHS[`${resource.group}/${resource.resource}`] : undefined;
  if (specPath === undefined) return [];
  const path = pathKeys(specPath).slice(0, -1);
  const template = mapOf(at(object, ...path));
  // Between a CronJob and its pod template lies the template of its Jobs.
  const holdersOf = (one: KubeObject | undefined): JsonObject[] =>
    [[], path.slice(0, 2), path].map((keys) => mapOf(at(one, ...keys)));
  if (deepEqual(holdersOf(object).map(ownAnnotations), holdersOf(old).map(ownAnnotations))) return [];
  const faults = [...new Set(holdersOf(object))].flatMap((holder) => faultsOf(holder, template, config));
  return [scriptOf(template).error ?? [], faults].flat().slice(0, MAX_WARNINGS);
}
