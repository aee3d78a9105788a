import { exceedsBytes } from '../../util/go-strings.ts';
import { replaceMany } from '../../util/text-builder.ts';
import { isOn } from '../api/features.ts';
import { canonicalAddressErrors } from './cidr.ts';

/** What is wrong with a name, one message each, in upstream's wording. `prefix`: a suffix will be appended to it. */
export type NameRule = (name: string, prefix: boolean) => string[];

const LABEL = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
const SUBDOMAIN = `${LABEL}(\\.${LABEL})*`;
const LABEL_1035 = '[a-z]([-a-z0-9]*[a-z0-9])?';
const labelPattern = new RegExp(`^${LABEL}$`);
const subdomainPattern = new RegExp(`^${SUBDOMAIN}$`);
const label1035Pattern = new RegExp(`^${LABEL_1035}$`);

const tooLong = (max: number) => `must be no more than ${max} characters`;

/** Whether a string is an RFC 1123 label of at most 63 characters. */
export function dnsLabelErrors(name: string): string[] {
  const errors = exceedsBytes(name, 63) ? [tooLong(63)] : [];
  if (labelPattern.test(name)) return errors;
  if (subdomainPattern.test(name)) return [...errors, 'must not contain dots'];
  return [
    ...errors,
    `a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '${LABEL}')`,
  ];
}

/** Whether a string is an RFC 1123 subdomain of at most 253 characters. */
export function dnsSubdomainErrors(name: string): string[] {
  const errors = exceedsBytes(name, 253) ? [tooLong(253)] : [];
  if (subdomainPattern.test(name)) return errors;
  return [
    ...errors,
    `a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '${SUBDOMAIN}')`,
  ];
}

/** Whether a string is an RFC 1035 label of at most 63 characters, which starts with a letter. */
export function dns1035LabelErrors(name: string): string[] {
  const errors = exceedsBytes(name, 63) ? [tooLong(63)] : [];
  if (label1035Pattern.test(name)) return errors;
  return [
    ...errors,
    `a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is '${LABEL_1035}')`,
  ];
}

const CONFIG_KEY = /^[-._a-zA-Z0-9]+$/;
const CONFIG_KEY_RULE =
  "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";

/** Whether a string can be a key of a ConfigMap or Secret. */
export function configKeyErrors(key: string): string[] {
  const errors = exceedsBytes(key, 253) ? ['must be no more than 253 characters'] : [];
  if (!CONFIG_KEY.test(key)) return [...errors, CONFIG_KEY_RULE];
  if (key === '.') return [...errors, "must not be '.'"];
  if (key === '..') return [...errors, "must not be '..'"];
  return key.startsWith('..') ? [...errors, "must not start with '..'"] : errors;
}

export const serviceNameErrors = (name: string): string[] =>
  isOn('RelaxedServiceNameValidation') ? dnsLabelErrors(name) : dns1035LabelErrors(name);

/** Whether a string can be one segment of a URL path. */
export const pathSegment = (name: string, prefix = false): string[] => {
  if (!prefix && (name === '.' || name === '..')) return [`may not be '${name}'`];
  return ['/', '%'].filter((c) => name.includes(c)).map((c) => `may not contain '${c}'`);
};

const withoutTrailingDash = (name: string) => (name.length > 1 && name.endsWith('-') ? `${name.slice(0, -2)}a` : name);
const dnsLabel: NameRule = (name, prefix) => dnsLabelErrors(prefix ? withoutTrailingDash(name) : name);
const dnsSubdomain: NameRule = (name, prefix) => dnsSubdomainErrors(prefix ? withoutTrailingDash(name) : name);
const serviceName: NameRule = (name, prefix) => serviceNameErrors(prefix ? withoutTrailingDash(name) : name);
const ipAddress: NameRule = (name) => canonicalAddressErrors(name);

/** An error in the words of upstream's newer validation. */
export const inBytes = (why: string): string => why.replace(/^(must be no more than \d+) characters$/, '$1 bytes');
const longName: NameRule = (name, prefix) => dnsSubdomain(name, prefix).map(inBytes);

/** Resources whose names follow another rule than DNS subdomains, by `group/resource`. */
const rules: ReadonlyMap<string, NameRule> = new Map([
  ['/namespaces', dnsLabel],
  ['/services', serviceName],
  ['/replicationcontrollers', longName],
  ['apps/statefulsets', dnsLabel],
  ['rbac.authorization.k8s.io/roles', pathSegment],
  ['rbac.authorization.k8s.io/rolebindings', pathSegment],
  ['rbac.authorization.k8s.io/clusterroles', pathSegment],
  ['rbac.authorization.k8s.io/clusterrolebindings', pathSegment],
  ['networking.k8s.io/ipaddresses', ipAddress],
  ['apiregistration.k8s.io/apiservices', pathSegment],
  ['policy/poddisruptionbudgets', pathSegment],
  ['certificates.k8s.io/certificatesigningrequests', () => []],
  ['/events', pathSegment],
  ['coordination.k8s.io/leasecandidates', configKeyErrors],
]);

/** A ClusterTrustBundle is named after its signer, if it has one. */
export const trustBundleName =
  (signer: string): NameRule =>
  (name, prefix) => {
    if (signer === '')
      return name.includes(':')
        ? ['ClusterTrustBundle without signer name must not have ":" in its name']
        : dnsSubdomain(name, prefix);
    const start = `${replaceMany(signer, '/', ':')}:`;
    if (name.startsWith(start)) return dnsSubdomain(name.slice(start.length), prefix);
    return [`ClusterTrustBundle for signerName ${signer} must be named with prefix ${start}`];
  };

/** The rule that names of a resource follow. */
export function nameRule(group: string, resource: string): NameRule {
  return rules.get(`${group}/${resource}`) ?? dnsSubdomain;
}
