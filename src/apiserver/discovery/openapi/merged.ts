import { mapOf } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { mergeSwagger } from '../../aggregation/swagger.ts';
import { lazyObject, lazyUnion } from './lazy.ts';

/** {@link mergeSwagger}, which reads only those of our definitions whose names the others may need. */
export function mergeLazily(own: JsonObject, others: Parameters<typeof mergeSwagger>[1]): JsonObject {
  const theirs = new Set(others.flatMap(({ document }) => Object.keys(mapOf(document.definitions))));
  const definitions = mapOf(own.definitions);
  const contested = Object.keys(definitions).filter(
    (name) => theirs.has(name) || theirs.has(name.replace(/_v\d+$/, '')),
  );
  const merged = mergeSwagger(
    { ...own, paths: {}, definitions: lazyObject(contested, (name) => definitions[name]!) },
    others,
  );
  return {
    ...merged,
    paths: lazyUnion([mapOf(own.paths), mapOf(merged.paths)]),
    definitions: lazyUnion([mapOf(merged.definitions), definitions]),
  };
}
