import type { KubeObject } from '../../machinery/api/object.ts';
import { plainError } from '../../machinery/status/status.ts';
import { integerFault } from '../../util/go-numbers.ts';

/** The version that an update names, without leading zeros; empty for none or zero. Throws 500 unless it is a uint64. */
export function sentVersion({ metadata: { resourceVersion = '' } }: KubeObject): string {
  const error = resourceVersion === '' ? undefined : integerFault(resourceVersion, 64, true);
  if (error !== undefined) throw plainError(error);
  return resourceVersion.replace(/^0+/, '');
}

/** Drops the version of a new object. Throws 500 for a number above zero; as upstream, any other text is ignored. */
export function dropVersion({ metadata }: KubeObject): void {
  const { resourceVersion = '' } = metadata;
  if (/[1-9]/.test(resourceVersion) && integerFault(resourceVersion, 64, true) === undefined)
    throw plainError('resourceVersion should not be set on objects to be created');
  delete metadata.resourceVersion;
}
