import { at, mapOf, objects } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { POD_SPEC_PATHS } from '../../machinery/api/pod-spec-paths.ts';

/** Containers of every kind: init, ordinary, ephemeral. */
export const containersOf = (spec: JsonObject): JsonObject[] =>
  ['initContainers', 'containers', 'ephemeralContainers'].flatMap((list) => objects(spec[list]));

/** Init and ordinary containers. */
export const lastingContainersOf = (spec: JsonObject): JsonObject[] =>
  ['initContainers', 'containers'].flatMap((list) => objects(spec[list]));

/** Where workloads keep the template of their pods, by `group/resource`. */
const templatePaths: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(POD_SPEC_PATHS)
    .filter(([resource]) => resource !== '/pods')
    .map(([resource, path]) => [resource, path.split('.').slice(0, -1)]),
);

/** `group/resource` of everything that has a template of pods. */
export const workloads: readonly string[] = [...templatePaths.keys()];

/** The template of a workload's pods, if it has one. */
export function templateOf(
  resource: string,
  object: KubeObject,
): { metadata: JsonObject; spec: JsonObject } | undefined {
  const template = at(object, ...(templatePaths.get(resource) ?? []));
  if (template === undefined || template === null) return undefined;
  return { metadata: mapOf(at(template, 'metadata')), spec: mapOf(at(template, 'spec')) };
}
