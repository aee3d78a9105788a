import { deepCopy, type KubeObject } from '../../../machinery/api/object.ts';
import { convertCustom } from '../../resources/conversion-webhook.ts';
import { customToStorage, pruneToVersion, readCustom, settleStored } from '../../resources/custom.ts';
import type { Scope } from '../../resources/scope.ts';

/** The result of a dry run. A custom object is converted to its storage version and back, as if it had been written. */
export async function dryRunResult({ ctx, resource }: Scope, object: KubeObject): Promise<KubeObject> {
  if (resource.custom === undefined) return object;
  if (resource.custom.conversion === undefined)
    return readCustom(resource, customToStorage(resource, deepCopy(object)), false);
  const convert = async (given: KubeObject, apiVersion: string): Promise<KubeObject> =>
    pruneToVersion(resource, (await convertCustom(ctx, resource, [given], apiVersion))[0]!);
  const stored = await convert(deepCopy(object), resource.storage!.apiVersion);
  settleStored(resource, stored);
  return convert(stored, resource.groupVersion);
}
