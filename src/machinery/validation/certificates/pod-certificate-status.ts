import { type DecodedBlock, decodePem } from '../../../util/pem-der.ts';
import { deepEqual, type JsonObject } from '../../api/object.ts';
import { parseTime } from '../../api/time.ts';
import { type Certificate, parseCertificate } from '../../certificates/x509/certificate.ts';
import { orError, X509Error } from '../../certificates/x509/der.ts';
import { has, integer, oneOf, parts, text, withoutValue } from '../../meta/checks.ts';
import { hasFormat } from '../../meta/formats.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { conditionErrors } from '../shared/conditions.ts';
import { requestsKey } from './pod-certificate-keys.ts';

const OUTCOMES: readonly string[] = ['Issued', 'Denied', 'Failed'];
const CHAIN = 'status.certificateChain';
const MAX_CHAIN_BYTES = 100 << 10;
const MINUTE = 60_000;

/** The parts of a status beside its conditions. */
const certificateOf = (status: JsonObject) =>
  ['certificateChain', 'notBefore', 'beginRefreshAt', 'notAfter'].map((key) => text(status[key]));

export const isSameStatus = (a: JsonObject, b: JsonObject): boolean =>
  deepEqual([parts(a, 'conditions'), certificateOf(a)], [parts(b, 'conditions'), certificateOf(b)]);

function outcomeErrors(status: JsonObject): StatusCause[] {
  const conditions = parts(status, 'conditions');
  const first = conditions.findIndex(({ type }) => OUTCOMES.includes(text(type)));
  return conditions.flatMap((condition, i) => {
    const at = `status.conditions.[${i}]`;
    if (!OUTCOMES.includes(text(condition.type))) return oneOf(condition.type, `${at}.type`, OUTCOMES, false);
    const why = 'There may be at most one condition with type "Issued", "Denied", or "Failed"';
    const out = i === first ? [] : [causes.invalid(`${at}.type`, condition.type, why)];
    return [...out, ...oneOf(condition.status, `${at}.status`, ['True'])];
  });
}

const parse = ({ rawData }: DecodedBlock): Certificate | X509Error => orError(() => parseCertificate(rawData));

function nameErrors(leaf: Certificate): StatusCause[] {
  const out: StatusCause[] = [];
  const reject = (name: string, why: string) => out.push(causes.invalid(CHAIN, name, `leaf certificate${why}`));
  for (const name of leaf.names?.DNS ?? []) {
    if (name === '') reject(name, ' should not contain empty DNSName');
    if (name.includes('..')) reject(name, "'s DNSName should not contain '..'");
    if (name.startsWith('.') || name.endsWith('.')) reject(name, "'s DNSName should not start or end with '.'");
  }
  for (const address of leaf.names?.Email ?? [])
    if (!hasFormat(address, 'email')) reject(address, ' should not contain invalid EmailAddress');
  return out;
}

function missingTimes(status: JsonObject): StatusCause[] {
  return Object.entries({
    notBefore: 'consistent with the issued certificate',
    notAfter: 'consistent with the issued certificate',
    beginRefreshAt: 'in the range [notbefore+10min, notafter-10min]',
  }).flatMap(([key, rule]) =>
    has(status, key) ? [] : [causes.required(`status.${key}`, `must be present and ${rule}`)],
  );
}

function timeError(status: JsonObject, leaf: Certificate, maxSeconds: number): StatusCause | undefined {
  const timeOf = (key: string) => parseTime(text(status[key]));
  const wrong = (key: string, why: string) => causes.invalid(`status.${key}`, status[key], why);
  const { notBefore: from, notAfter: to } = leaf;
  if (timeOf('notBefore') !== from)
    return wrong('notBefore', 'must be set to the NotBefore time encoded in the leaf certificate');
  if (Math.abs(from - Date.now()) >= 5 * MINUTE)
    return wrong('notBefore', "must be set to within 5 minutes of kube-apiserver's current time");
  if (timeOf('notAfter') !== to)
    return wrong('notAfter', 'must be set to the NotAfter time encoded in the leaf certificate');
  const wrongLifetime = (rule: string) =>
    causes.invalid(CHAIN, BigInt(to - from) * 1_000_000n, `leaf certificate lifetime must be ${rule}`);
  if (to - from < 60 * MINUTE) return wrongLifetime('>= 1 hour');
  if (to - from > maxSeconds * 1000) return wrongLifetime(`<= spec.maxExpirationSeconds (${maxSeconds})`);
  if (timeOf('beginRefreshAt') < from + 10 * MINUTE)
    return wrong('beginRefreshAt', 'must be at least 10 minutes after status.notBefore');
  if (timeOf('beginRefreshAt') > to - 10 * MINUTE)
    return wrong('beginRefreshAt', 'must be at least 10 minutes before status.notAfter');
  return undefined;
}

function issuedErrors(status: JsonObject, spec: JsonObject): StatusCause[] {
  const chain = text(status.certificateChain);
  if (Buffer.byteLength(chain) > MAX_CHAIN_BYTES) return [causes.tooLong(CHAIN, MAX_CHAIN_BYTES)];
  const wrongChain = (why: string) => [causes.invalid(CHAIN, chain, why)];
  const [first, ...intermediates] = decodePem(chain);
  if (first === undefined) return wrongChain('issued certificate chain must contain at least one certificate');
  if (first.type !== 'CERTIFICATE')
    return wrongChain('issued certificate chain must consist entirely of CERTIFICATE PEM blocks');
  const leaf = parse(first);
  if (leaf instanceof X509Error) return wrongChain('leaf certificate does not parse as valid X.509');
  const out = nameErrors(leaf);
  if (leaf.publicKey === undefined || !requestsKey(spec, leaf.publicKey))
    return [...out, ...wrongChain('leaf certificate was not issued to the requested public key')];
  out.push(...missingTimes(status));
  if (out.length > 0) return out;
  const error = timeError(status, leaf, integer(spec.maxExpirationSeconds));
  if (error !== undefined) return [error];
  for (const block of intermediates) {
    // The misspelling is kube-apiserver's.
    if (block.type !== 'CERTIFICATE')
      return wrongChain('issued certificate chain must consist entirely of CERTFICATE PEM blocks');
    if (parse(block) instanceof X509Error) return wrongChain('intermediate certificate does not parse as valid X.509');
  }
  return [];
}

/** A request is issued, denied or failed in one update, and its status changes in no other. */
export function podCertificateStatusErrors(status: JsonObject, old: JsonObject, spec: JsonObject): StatusCause[] {
  const out = [...outcomeErrors(status), ...conditionErrors(status, 'status')];
  if (out.length > 0) return out;
  const unlessSame = (other: JsonObject, why: string) =>
    isSameStatus(status, other) ? [] : [withoutValue('status', why)];
  if (parts(old, 'conditions').length > 0)
    return unlessSame(old, 'immutable after PodCertificateRequest is issued, denied, or failed');
  const [outcome] = parts(status, 'conditions');
  if (outcome === undefined)
    return unlessSame(old, 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"');
  if (outcome.type === 'Issued') return issuedErrors(status, spec);
  const why = 'non-condition status fields must be empty when denying or failing the PodCertificateRequest';
  return unlessSame({ conditions: [outcome] }, why);
}
