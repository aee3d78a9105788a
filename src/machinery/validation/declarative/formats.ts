/** The string formats of declarative validation. Their wording differs from that of the handwritten checks. */
import { exceedsBytes } from '../../../util/go-strings.ts';
import { each } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsLabelErrors, dnsSubdomainErrors, inBytes } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { identifierErrors } from '../devices/checks.ts';

type Format = (value: string, path: string) => StatusCause[];

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const QUOTA_PREFIX = 'requests.';

const fromErrors =
  (errors: (value: string) => string[]): Format =>
  (value, path) =>
    each(path, value, errors(value));

const longNameErrors = (name: string, prefix = ''): string[] =>
  dnsSubdomainErrors(name).map((why) => prefix + inBytes(why));

const caselessErrors = (name: string): string[] =>
  longNameErrors(name.replace(/[A-Z]/g, 'a')).map((why) =>
    why.replace('a lowercase', 'an').replace('lower case ', '').replace("'example", "'Example"),
  );

const tooLong = (value: string, path: string, max: number): StatusCause[] =>
  exceedsBytes(value, max) ? [causes.tooLong(path, max)] : [];

const poolName: Format = (name, path) => [
  ...tooLong(name, path, 253),
  ...name
    .split('/')
    .flatMap((segment, i) =>
      segment === ''
        ? [causes.invalid(path, name, `segment ${i}: must not be empty`)]
        : each(path, segment, longNameErrors(segment, `segment ${i}: `)),
    ),
];

function extendedResourceErrors(name: string): string[] {
  const errors: string[] = [];
  if (!name.includes('/')) errors.push("a name must be a domain-prefixed path, such as 'example.com/my-prop'");
  else if (name.includes('kubernetes.io/')) errors.push('must not have "kubernetes.io/" domain');
  if (name.startsWith(QUOTA_PREFIX)) errors.push(`must not have "${QUOTA_PREFIX}" prefix`);
  return [...errors, ...qualifiedNameErrors(QUOTA_PREFIX + name)];
}

/** A name with more than one slash passes, as it does upstream. */
const fullyQualifiedName: Format = (name, path) => {
  const [prefix = '', identifier, ...others] = name.split('/', 3);
  if (others.length > 0) return [];
  if (identifier === undefined) {
    const why = 'a fully qualified name must be a domain and a name separated by a slash';
    return [...identifierErrors(name, path), causes.invalid(path, name, why)];
  }
  return [
    ...tooLong(prefix, path, 63),
    ...each(path, prefix, prefix === '' ? ['prefix must not be empty'] : longNameErrors(prefix, 'prefix: ')),
    ...(identifier === '' ? [causes.invalid(path, '', 'name must not be empty')] : identifierErrors(identifier, path)),
  ];
};

export const FORMATS: Readonly<Record<string, Format>> = {
  ExtendedResourceName: fromErrors(extendedResourceErrors),
  LabelKey: fromErrors(qualifiedNameErrors),
  LongName: fromErrors(longNameErrors),
  LongNameCaseless: fromErrors(caselessErrors),
  ResourceFullyQualifiedName: fullyQualifiedName,
  ResourcePoolName: poolName,
  ShortName: fromErrors((name) => dnsLabelErrors(name).map(inBytes)),
  UUID: fromErrors((id) => (UUID.test(id) ? [] : ['must be a lowercase UUID in 8-4-4-4-12 format'])),
};
