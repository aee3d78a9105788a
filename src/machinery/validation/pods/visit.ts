import type { JsonObject } from '../../api/object.ts';
import { parts } from '../../meta/checks.ts';

/** Lists of containers in the order in which upstream walks through a pod. */
const LISTS = ['initContainers', 'containers', 'ephemeralContainers'] as const;

/** Every container of a pod whose spec is at a path, with the path of its own. */
export const containersOf = (spec: JsonObject, path: string): [container: JsonObject, at: string][] =>
  LISTS.flatMap((list) =>
    parts(spec, list).map((container, i): [JsonObject, string] => [container, `${path}.${list}[${i}]`]),
  );
