import { type DecodedBlock, decodePem } from '../../../util/pem-der.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../api/object.ts';
import { verifiedRequestOf } from '../../certificates/requests.ts';
import { readCertificate } from '../../certificates/x509/certificate.ts';
import { DerReader, orError, X509Error } from '../../certificates/x509/der.ts';
import { duplicates, integer, oneOf, part, parts, requiredOneOf, text, texts } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import type { Validator } from '../shared/validator.ts';
import { signerErrors } from './signer-names.ts';

const USAGES: readonly string[] = [
  ...['any', 'cert sign', 'client auth', 'code signing', 'content commitment', 'crl sign', 'data encipherment'],
  ...['decipher only', 'digital signature', 'email protection', 'encipher only', 'ipsec end system', 'ipsec tunnel'],
  ...['ipsec user', 'key agreement', 'key encipherment', 'microsoft sgc', 'netscape sgc', 'ocsp signing', 's/mime'],
  ...['server auth', 'signing', 'timestamping'],
];
const LEGACY_SIGNER = 'kubernetes.io/legacy-unknown';
/** Conditions that only ever are true, and stay. */
const VERDICTS: readonly string[] = ['Approved', 'Denied', 'Failed'];
const DECISIONS: readonly string[] = ['Approved', 'Denied'];
const CONDITIONS = 'status.conditions';
/** About a hundred certificates, each of which takes a millisecond or more to parse. */
const MAX_CHAIN_BYTES = 128 << 10;

const blocksOf = (base64: string): DecodedBlock[] => decodePem(Buffer.from(base64, 'base64').toString('latin1'));

function blockError(der: ArrayBuffer): string | undefined {
  const input = new DerReader(Buffer.from(der));
  if (input.done) return 'found CERTIFICATE PEM block containing 0 certificates';
  while (!input.done) {
    const certificate = orError(() => readCertificate(input));
    if (certificate instanceof X509Error) return certificate.message;
  }
  return undefined;
}

function certificateError(base64: string): string | undefined {
  if (base64 === '') return undefined;
  if (Buffer.byteLength(base64, 'base64') > MAX_CHAIN_BYTES) return `must be at most ${MAX_CHAIN_BYTES} bytes`;
  const blocks = blocksOf(base64);
  for (const { type, rawData, headers } of blocks) {
    if (type !== 'CERTIFICATE') return `only CERTIFICATE PEM blocks are allowed, found ${JSON.stringify(type)}`;
    if (headers > 0) return 'no PEM block headers are permitted';
    const error = blockError(rawData);
    if (error !== undefined) return error;
  }
  return blocks.length === 0 ? 'must contain at least one CERTIFICATE PEM block' : undefined;
}

const conditionsOf = (object: KubeObject) => parts(part(object, 'status'), 'conditions');
const certificateOf = (object: KubeObject) => text(part(object, 'status').certificate);
const typesOf = (object: KubeObject) => conditionsOf(object).map(({ type }) => text(type));
const decidesBoth = (types: readonly string[]) => DECISIONS.every((type) => types.includes(type));

/** Errors that the old object already had are tolerated. */
interface Leniency {
  both: boolean;
  untyped: boolean;
  repeated: boolean;
}

function conditionErrors(object: KubeObject, lenient: Leniency): StatusCause[] {
  const seen = new Set<string>();
  return conditionsOf(object).flatMap((condition, i) => {
    const at = `${CONDITIONS}[${i}]`;
    const type = text(condition.type);
    const out = type === '' && !lenient.untyped ? [causes.required(`${at}.type`)] : [];
    const known = VERDICTS.includes(type) ? ['True'] : ['False', 'True', 'Unknown'];
    out.push(...requiredOneOf(condition.status, `${at}.status`, known));
    const other = DECISIONS.find((decision) => decision !== type);
    if (!lenient.both && DECISIONS.includes(type) && other !== undefined && seen.has(other)) {
      out.push(causes.invalid(CONDITIONS, type, 'Approved and Denied conditions are mutually exclusive'));
    }
    if (!lenient.repeated && seen.has(type)) out.push(causes.duplicate(`${at}.type`, type));
    seen.add(type);
    return out;
  });
}

function usageErrors(spec: JsonObject, before: readonly string[] | undefined): StatusCause[] {
  const usages = texts(spec, 'usages');
  const at = (i: number) => `spec.usages[${i}]`;
  const out = usages.length === 0 ? [causes.required('spec.usages')] : [];
  const hadUnknown = before?.some((usage) => !USAGES.includes(usage)) ?? false;
  if (!hadUnknown) out.push(...usages.flatMap((usage, i) => oneOf(usage, at(i), USAGES)));
  const hadTwice = before !== undefined && new Set(before).size < before.length;
  return hadTwice ? out : [...out, ...duplicates(usages, at)];
}

/** Earlier releases stored invalid requests. These cannot be approved or issued, but can be denied or finalized. */
function reliesOnRequest(object: KubeObject, old: KubeObject | undefined): boolean {
  const stateOf = (one: KubeObject): (string | boolean)[] => [
    text(part(one, 'spec').request),
    typesOf(one).includes('Approved'),
    certificateOf(one),
  ];
  return old === undefined || !deepEqual(stateOf(object), stateOf(old));
}

function validateRequest(object: KubeObject, old?: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const before = old === undefined ? undefined : part(old, 'spec');
  const types = old === undefined ? [] : typesOf(old);
  const out: StatusCause[] = [];
  const request = reliesOnRequest(object, old) && verifiedRequestOf(spec);
  if (request instanceof X509Error) out.push(causes.invalid('spec.request', spec.request ?? null, request.message));
  out.push(...usageErrors(spec, before && texts(before, 'usages')));
  if (spec.signerName === LEGACY_SIGNER && before?.signerName !== LEGACY_SIGNER) {
    const why = 'the legacy signerName is not allowed via this API version';
    out.push(causes.invalid('spec.signerName', LEGACY_SIGNER, why));
  } else out.push(...signerErrors(text(spec.signerName)));
  if (typeof spec.expirationSeconds === 'number' && spec.expirationSeconds < 600) {
    const why = 'may not specify a duration less than 600 seconds (10 minutes)';
    out.push(causes.invalid('spec.expirationSeconds', integer(spec.expirationSeconds), why));
  }
  const repeated = new Set(types).size < types.length;
  out.push(...conditionErrors(object, { both: decidesBoth(types), untyped: types.includes(''), repeated }));
  const certificate = certificateOf(object);
  const wrong = old !== undefined && certificate === certificateOf(old) ? undefined : certificateError(certificate);
  return wrong === undefined ? out : [...out, causes.invalid('status.certificate', '<certificate data>', wrong)];
}

const ofType = (object: KubeObject, type: string) => conditionsOf(object).filter((each) => each.type === type);

/** Causes where a change does what only its subresource may: `approval` decides, `status` issues. */
function validateChange(object: KubeObject, old: KubeObject, subresource: string): StatusCause[] {
  const out = validateRequest(object, old);
  const forbid = (why: string) => out.push(causes.forbidden(CONDITIONS, why));
  for (const type of VERDICTS) {
    if (ofType(object, type).length < ofType(old, type).length)
      forbid(`updates may not remove a condition of type "${type}"`);
  }
  for (const type of subresource === 'approval' ? [] : DECISIONS) {
    const [now, before] = [ofType(object, type), ofType(old, type)];
    if (now.length > before.length) forbid(`updates may not add a condition of type "${type}"`);
    else if (now.length === before.length && !deepEqual(now, before)) {
      forbid(`updates may not modify a condition of type "${type}"`);
    }
  }
  if (certificateOf(object) === certificateOf(old)) return out;
  if (subresource !== 'status') {
    out.push(causes.forbidden('status.certificate', 'updates may not set certificate content'));
  } else if (certificateOf(old) !== '') {
    out.push(causes.forbidden('status.certificate', 'updates may not modify existing certificate content'));
  }
  return out;
}

const KEY = 'certificates.k8s.io/certificatesigningrequests';

/** Certificate signing requests. */
export const certificateValidators: readonly [string, Validator][] = [
  [KEY, { create: (object) => validateRequest(object), update: (object, old) => validateChange(object, old, '') }],
  ...['approval', 'status'].map((name): [string, Validator] => [
    `${KEY}/${name}`,
    { update: (object, old) => validateChange(object, old, name) },
  ]),
];
