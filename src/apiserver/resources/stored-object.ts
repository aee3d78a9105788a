import { convert } from '../../machinery/api/conversion.ts';
import { deepCopy, type KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { builtinKind } from '../../machinery/apply/kind-type.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { readCustom } from './custom.ts';
import { applyGatedDefaults } from './gated-fields.ts';

/** Hides the fields that the row's release lacks, and adds its defaults. */
function inOwnRelease(resource: Resource, stored: KubeObject): KubeObject {
  if (resource.onRead === undefined) return stored;
  const object = { ...deepCopy(builtinKind(stored.apiVersion!, resource.kind, resource.release)!.empty), ...stored };
  applyGatedDefaults(resource, object, resource.onRead);
  return arrange(object, resource.release);
}

/** A stored object as clients of a resource read it. `isCurrent`: it was stored under its definition's present schema. */
export const servedObject = (resource: Resource, stored: KubeObject, isCurrent: boolean): KubeObject =>
  resource.custom === undefined
    ? convert(inOwnRelease(resource, stored), resource)
    : readCustom(resource, stored, isCurrent);
