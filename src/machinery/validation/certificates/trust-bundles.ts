import { type DecodedBlock, decodePem } from '../../../util/pem-der.ts';
import type { JsonObject, KubeObject } from '../../api/object.ts';
import { parseCertificate } from '../../certificates/x509/certificate.ts';
import { has, missing, part, text, unchanged } from '../../meta/checks.ts';
import { trustBundleName } from '../../meta/names.ts';
import { structure } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { labelSelectorErrors } from '../shared/label-selector.ts';
import { filePathErrors } from '../shared/paths.ts';
import type { Validator } from '../shared/validator.ts';
import { signerErrors } from './signer-names.ts';

const MAX_BUNDLE_BYTES = 1 << 20;
const FIELD = 'spec.trustBundle';

function anchorError({ type, headers, rawData }: DecodedBlock): string | undefined {
  if (type !== 'CERTIFICATE') return `has bad block type: ${type}`;
  if (headers > 0) return 'has PEM block headers';
  try {
    return parseCertificate(rawData).isCA ? undefined : 'does not have the CA bit set';
  } catch {
    return 'does not parse as X.509';
  }
}

function bundleErrors(bundle: string): string[] {
  const blocks = decodePem(bundle);
  if (blocks.length === 0) return ['at least one trust anchor must be provided'];
  const errors = blocks.flatMap((block, i) => {
    const error = anchorError(block);
    return error === undefined ? [] : `entry ${i} ${error}`;
  });
  if (errors.length > 0) return errors;
  const byContent = Map.groupBy(blocks.keys(), (i) => Buffer.from(blocks[i]!.rawData).toString('base64'));
  return [...byContent.values()]
    .filter((indices) => indices.length > 1)
    .map((indices) => `duplicate trust anchor (indices [${indices.join(' ')}])`);
}

function validateBundle(object: KubeObject, old?: KubeObject): StatusCause[] {
  const [spec, before] = [part(object, 'spec'), old && part(old, 'spec')];
  const [signer, bundle] = [text(spec.signerName), text(spec.trustBundle)];
  const out = signer === '' ? [] : signerErrors(signer);
  if (Buffer.byteLength(bundle) > MAX_BUNDLE_BYTES) out.push(causes.tooLong(FIELD, MAX_BUNDLE_BYTES));
  else if (bundle !== before?.trustBundle)
    out.push(...bundleErrors(bundle).map((why) => causes.invalid(FIELD, '<value omitted>', why)));
  return before ? [...out, ...unchanged(signer, text(before.signerName), 'spec.signerName')] : out;
}

function selectionErrors(source: JsonObject, at: string): StatusCause[] {
  const [name, signer] = [text(source.name), text(source.signerName)];
  if (has(source, 'name') && has(source, 'signerName'))
    return [
      causes.invalid(
        at,
        structure('ClusterTrustBundleProjection', source),
        'only one of name and signerName may be used',
      ),
    ];
  if (has(source, 'signerName'))
    return [
      ...(signer === '' ? [causes.required(`${at}.signerName`, 'must be a valid signer name')] : []),
      ...signerErrors(signer, `${at}.signerName`),
      ...labelSelectorErrors(source.labelSelector, `${at}.labelSelector`),
    ];
  if (!has(source, 'name')) return [causes.required(at, 'either name or signerName must be specified')];
  const nameErrors = trustBundleName(name.split(':').slice(0, -1).join('/'))(name, false);
  const unset = 'labelSelector must be unset if name is specified';
  return [
    ...(name === '' ? [causes.required(`${at}.name`, 'must be a valid object name')] : []),
    ...nameErrors.map((why) => causes.invalid(`${at}.name`, name, `not a valid clustertrustbundlename: ${why}`)),
    ...(has(source, 'labelSelector') ? [causes.invalid(`${at}.labelSelector`, source.labelSelector, unset)] : []),
  ];
}

/** Causes in a source of a projected volume that names trust bundles. */
export const trustBundleProjectionErrors = (source: JsonObject, at: string): StatusCause[] => [
  ...selectionErrors(source, at),
  ...missing(source, at, ['path']),
  ...filePathErrors(text(source.path), `${at}.path`),
];

export const trustBundleValidators: readonly [string, Validator][] = [
  ['certificates.k8s.io/clustertrustbundles', { create: validateBundle, update: validateBundle }],
];
