import { deepEqual, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { plainError, type StatusError } from '../../machinery/status/status.ts';
import { authorize, isSuperuser } from '../authz/index.ts';
import type { RequestContext } from '../context/context.ts';
import type { Attributes as Question } from '../policy/authorizer.ts';

/** A question to the authorizers about a resource; what is left out is empty. */
export type Wanted = Partial<Omit<Question, 'user'>> & { verb: string; resource: string };

/** The attributes of a question about the user of the request. */
export const question = ({ user }: RequestContext, wanted: Wanted): Question => ({
  user,
  isResourceRequest: true,
  path: '',
  group: '',
  version: '*',
  subresource: '',
  namespace: '',
  name: '',
  ...wanted,
});

/** Refuses unless the user of the request may do one of these things, under the policy that the write commits under. */
export async function requireAny(
  ctx: RequestContext,
  wanted: readonly Wanted[],
  refusal: (reason: string) => StatusError,
): Promise<void> {
  if (isSuperuser(ctx.user)) return;
  const { policy } = ctx;
  await policy.decide(async (bundle) => {
    let reason = '';
    for (const one of wanted) {
      const verdict = await authorize(question(ctx, one), policy.data(bundle));
      if (verdict.decision === 'allow') return;
      reason = verdict.reason;
    }
    throw refusal(reason);
  });
}

/** As {@link requireAny}, for a caller that goes on either way. */
export async function mayDoAny(ctx: RequestContext, wanted: readonly Wanted[]): Promise<boolean> {
  const denied = plainError('not permitted');
  try {
    await requireAny(ctx, wanted, () => denied);
    return true;
  } catch (error) {
    if (error !== denied) throw error;
    return false;
  }
}

/** Refuses unless the user may do something for a signer: for it by name, or for all of its domain. */
export async function requireSigner(
  ctx: RequestContext,
  verb: string,
  signer: string,
  refusal: () => StatusError,
): Promise<void> {
  const names = [signer, `${signer.split('/')[0]}/*`];
  const wanted = names.map((name) => ({ verb, group: 'certificates.k8s.io', resource: 'signers', name }));
  await requireAny(ctx, wanted, refusal);
}

/** Whether an update changes nothing but what garbage collection needs: owner references and finalizers. */
export function onlyCollectionFields(object: KubeObject, old: KubeObject): boolean {
  const strip = ({ metadata, ...rest }: KubeObject): JsonObject => {
    const { ownerReferences: _o, finalizers: _f, managedFields: _m, resourceVersion: _r, ...kept } = metadata;
    return { ...rest, metadata: kept };
  };
  return deepEqual(strip(object), strip(old));
}
