/** Deletes that ask to ignore storage read errors. Upstream allows them only for objects that it cannot read. */
import { causes, forbidden, internalError, invalid, notFound } from '../../../machinery/status/status.ts';
import { attributesOf } from '../../authz/attributes.ts';
import { authorize } from '../../authz/index.ts';
import { type DeleteOptions, UNSAFE_DELETE } from '../../request/options.ts';
import { keyOf } from '../../resources/keys.ts';
import { readConfirmed, type Scope, subject } from '../../resources/scope.ts';
import { storageConflict } from '../storage-conflict.ts';

const VERB = 'unsafe-delete-ignore-read-errors';

const supportsOption = ({ resource: { group, resource } }: Scope): boolean =>
  group !== 'rbac.authorization.k8s.io' && (group !== '' || resource !== 'namespaces');

async function requireVerb(scope: Scope): Promise<void> {
  const { user, info, policy } = scope.ctx;
  const attributes = attributesOf(user, { ...info, verb: VERB });
  await policy.decide(async (bundle) => {
    const { decision, reason } = await authorize(attributes, policy.data(bundle));
    if (decision !== 'allow')
      throw forbidden(subject(scope), scope.name, `not permitted to do "${VERB}", reason: ${reason}`);
  });
}

/** Always throws: 403 without the verb, 404, 409 for a readable object, or the error of the read. */
export async function rejectUnsafeDelete(scope: Scope): Promise<never> {
  scope.ctx.audit?.annotate('apiserver.k8s.io/unsafe-delete-ignore-read-error', '');
  if (!supportsOption(scope)) throw internalError(`no unsafe deleter provided, can not honor ${UNSAFE_DELETE}`);
  await requireVerb(scope);
  const key = keyOf(scope.resource, scope.namespace, scope.name);
  if ((await readConfirmed(scope.ctx, key)) === undefined) throw notFound(subject(scope), scope.name);
  throw storageConflict(scope, key, 'unsafe deletion is not allowed because the object is decodable from storage');
}

/** Throws 422 if the options of a delete-collection ask for it. */
export function requireSafeDelete(options: DeleteOptions): void {
  if (!options[UNSAFE_DELETE]) return;
  const why = 'is not allowed with DELETECOLLECTION, try again after removing the option';
  throw invalid({ group: 'meta.k8s.io', name: 'DeleteOptions' }, '', [causes.invalid(UNSAFE_DELETE, true, why)]);
}
