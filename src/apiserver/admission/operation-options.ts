import type { JsonObject } from '../../machinery/api/object.ts';
import type { Attributes } from '../context/context.ts';

const API_VERSION = 'meta.k8s.io/v1';

/** The options of a request as admission sees them: CreateOptions, UpdateOptions or DeleteOptions; a connection has none. */
export function operationOptions({ ctx, operation, dryRun, deleteOptions }: Attributes): JsonObject | null {
  if (operation === 'CONNECT') return null;
  const dry = dryRun ? { dryRun: ['All'] } : {};
  if (operation === 'DELETE') {
    const { dryRun: _, ...given } = deleteOptions ?? { dryRun };
    return { ...(given as JsonObject), kind: 'DeleteOptions', apiVersion: API_VERSION, ...dry };
  }
  const query = ctx.url.searchParams;
  const [fieldManager, fieldValidation] = [query.get('fieldManager'), query.get('fieldValidation')];
  return {
    kind: operation === 'CREATE' ? 'CreateOptions' : 'UpdateOptions',
    apiVersion: API_VERSION,
    ...dry,
    ...(fieldManager && { fieldManager }),
    ...(fieldValidation && { fieldValidation }),
  };
}
