import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const MAX_DOMAIN = 253;
const MAX_PATH = 317;

/** Causes in one half of a signer's name: the first of its labels that is wrong. */
function labelErrors(half: string, at: string, rule: (label: string) => string[]): StatusCause[] {
  const bad = half.split('.').find((label) => rule(label).length > 0);
  if (bad === undefined) return [];
  return rule(bad).map((why) => causes.invalid(at, half, `validating label ${JSON.stringify(bad)}: ${why}`));
}

export function signerErrors(signer: string, at = 'spec.signerName'): StatusCause[] {
  if (signer === '') return [causes.required(at)];
  const [domain = '', path = '', ...more] = signer.split('/', 3);
  if (!signer.includes('/') || more.length > 0) {
    const why = "must be a fully qualified domain and path of the form 'example.com/signer-name'";
    return [causes.invalid(at, signer, why)];
  }
  const out = domain.length > MAX_DOMAIN ? [causes.tooLong(at, MAX_DOMAIN)] : [];
  out.push(...labelErrors(domain, at, dnsLabelErrors));
  if (!domain.includes('.')) {
    out.push(causes.invalid(at, domain, 'should be a domain with at least two segments separated by dots'));
  }
  out.push(...labelErrors(path, at, dnsSubdomainErrors));
  return path.length > MAX_PATH ? [...out, causes.tooLong(at, MAX_PATH)] : out;
}
