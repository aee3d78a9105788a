import { releaseOf } from '../../machinery/api/releases.ts';
import { inRelease } from '../../machinery/api/resource.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { builtinRow } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { defaulted } from '../resources/endpoint.ts';
import { createObject, managedForCreate } from './create.ts';

const namespaces = builtinRow('v1', 'namespaces');

/** Creates a namespace unless it exists. */
export async function createNamespace(ctx: RequestContext, namespace: string): Promise<void> {
  const scope = {
    ctx,
    resource: inRelease(namespaces, releaseOf(ctx.config)),
    subresource: '',
    namespace: '',
    name: namespace,
    options: { dryRun: false },
  };
  const made = { kind: 'Namespace', apiVersion: 'v1', metadata: { name: namespace } };
  try {
    const object = defaulted(scope.resource, '', made, ctx.config);
    await createObject(scope, managedForCreate(scope, { fieldManager: 'kube-apiserver' }, object));
  } catch (error) {
    if (!(error instanceof StatusError) || error.status.reason !== 'AlreadyExists') throw error;
  }
}
