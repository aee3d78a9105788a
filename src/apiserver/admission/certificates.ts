import { mapOf, text } from '../../machinery/api/fields.ts';
import { deepEqual, type JsonValue } from '../../machinery/api/object.ts';
import { superuserError } from '../../machinery/certificates/requests.ts';
import type { Plugin } from '../context/context.ts';
import { refusal } from './chain.ts';
import { onlyCollectionFields, requireSigner } from './permission.ts';

const REQUESTS = 'certificates.k8s.io/certificatesigningrequests';

const signerOf = (spec: JsonValue | undefined): string => text(mapOf(spec).signerName);

/** Who may approve requests for a signer. */
export const certificateApproval: Plugin = {
  name: 'CertificateApproval',
  resources: [`${REQUESTS}/approval`],
  operations: ['UPDATE'],
  validate: async (attributes) => {
    const signer = signerOf(attributes.old?.spec);
    await requireSigner(attributes.ctx, 'approve', signer, () =>
      refusal(attributes, `user not permitted to approve requests with signerName ${JSON.stringify(signer)}`),
    );
  },
};

/** Who may sign for a signer, and tell how that went. */
export const certificateSigning: Plugin = {
  name: 'CertificateSigning',
  resources: [`${REQUESTS}/status`],
  operations: ['UPDATE'],
  validate: async (attributes) => {
    const [now, before] = [mapOf(attributes.object?.status), mapOf(attributes.old?.status)];
    const same = (key: string) => deepEqual(now[key] ?? null, before[key] ?? null);
    if (same('certificate') && same('conditions')) return;
    const signer = signerOf(attributes.old?.spec);
    await requireSigner(attributes.ctx, 'sign', signer, () =>
      refusal(attributes, `user not permitted to sign requests with signerName ${JSON.stringify(signer)}`),
    );
  },
};

/** Keeps client certificates from making superusers. */
export const certificateSubjectRestriction: Plugin = {
  name: 'CertificateSubjectRestriction',
  resources: [REQUESTS],
  operations: ['CREATE'],
  validate: (attributes) => {
    const error = superuserError(mapOf(attributes.object?.spec));
    if (error !== undefined) throw refusal(attributes, error);
  },
};

/** Who may publish trust anchors of a signer. */
export const clusterTrustBundleAttest: Plugin = {
  name: 'ClusterTrustBundleAttest',
  resources: ['certificates.k8s.io/clustertrustbundles'],
  operations: ['CREATE', 'UPDATE'],
  validate: async (attributes) => {
    const { object, old } = attributes;
    const signer = signerOf(object?.spec);
    if (signer === '' || (old !== undefined && onlyCollectionFields(object!, old))) return;
    await requireSigner(attributes.ctx, 'attest', signer, () =>
      refusal(attributes, `user not permitted to attest for signerName ${JSON.stringify(signer)}`),
    );
  },
};
