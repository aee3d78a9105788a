import { at, mapOf, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { causes, invalid, quote } from '../../../machinery/status/status.ts';
import { isSameStatus } from '../../../machinery/validation/certificates/pod-certificate-status.ts';
import { requireSigner } from '../../admission/permission.ts';
import { kindSubject, type Scope } from '../../resources/scope.ts';

/** Throws 422 if a valid update changes the status of a PodCertificateRequest whose signer the user may not sign for. */
export async function checkPodCertificateSigner(scope: Scope, object: KubeObject, old: KubeObject): Promise<void> {
  const { ctx, resource } = scope;
  if (resource.group !== 'certificates.k8s.io' || resource.resource !== 'podcertificaterequests') return;
  if (isSameStatus(mapOf(object.status), mapOf(old.status))) return;
  const signer = text(at(old.spec, 'signerName'));
  await requireSigner(ctx, 'sign', signer, () => {
    const why = `User ${quote(ctx.user.name)} is not permitted to "sign" for signer ${quote(signer)}`;
    return invalid(kindSubject(scope, object), scope.name, [causes.forbidden('spec.signerName', why)]);
  });
}
