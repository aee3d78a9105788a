import { releaseOf } from '../../machinery/api/releases.ts';
import { inRelease } from '../../machinery/api/resource.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { builtinRow } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { defaulted } from '../resources/endpoint.ts';
import { managed } from '../resources/managers.ts';
import { createObject } from './create.ts';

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
    await createObject(scope, defaulted(scope.resource, '', made, ctx.config), {
      manage: (object) => managed(scope, { fieldManager: 'kube-apiserver' }, undefined, object),
    });
  } catch (error) {
    if (!(error instanceof StatusError) || error.status.reason !== 'AlreadyExists') throw error;
  }
}
