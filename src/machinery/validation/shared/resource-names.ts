import { compareQuantities, parseQuantity, QuantityError, unitsOf } from '../../api/quantity.ts';
import { each } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const COMPUTE = ['cpu', 'memory', 'ephemeral-storage'];
const COUNTED: ReadonlySet<string> = new Set([
  ...['pods', 'resourcequotas', 'services', 'replicationcontrollers', 'secrets', 'configmaps'],
  ...['persistentvolumeclaims', 'services.nodeports', 'services.loadbalancers'],
]);
const QUOTAS: ReadonlySet<string> = new Set([
  ...COMPUTE.flatMap((name) => [name, `requests.${name}`, `limits.${name}`]),
  ...['requests.storage', ...COUNTED],
]);
const HUGE_PAGES = 'hugepages-';

const isQuotaHugePage = (name: string) => name.startsWith(HUGE_PAGES) || name.startsWith(`requests.${HUGE_PAGES}`);
/** Whether a resource is one that Kubernetes knows. */
export const isNativeResource = (name: string): boolean => !name.includes('/') || name.includes('kubernetes.io/');
/** Whether a name is one of a resource that nodes offer beyond those that Kubernetes knows. */
export const isExtendedResource = (name: string): boolean =>
  !isNativeResource(name) && !name.startsWith('requests.') && qualifiedNameErrors(`requests.${name}`).length === 0;

/** Whether a quota can bound a resource of this name without a domain. */
export const isQuotaName = (name: string): boolean => QUOTAS.has(name) || isQuotaHugePage(name);

/** Whether more of a resource may be allowed than is asked for. */
export const allowsOvercommit = (name: string): boolean => isNativeResource(name) && !name.startsWith(HUGE_PAGES);

/** What a name without a domain has to be, and what is said where it is not. */
type Standard = readonly [test: (name: string) => boolean, why: string];
const anyStandard: Standard = [
  (name) => name === 'storage' || isQuotaName(name),
  'must be a standard resource type or fully qualified',
];
const containerStandard: Standard = [
  (name) => COMPUTE.includes(name) || name.startsWith(HUGE_PAGES),
  'must be a standard resource for containers',
];
const quotaStandard: Standard = [isQuotaName, 'must be a standard resource for quota'];

const standardErrors = (name: string, at: string, [test, why]: Standard): StatusCause[] =>
  name.includes('/') || test(name) ? [] : [causes.invalid(at, name, why)];

/** Causes in the name of any resource. */
export function resourceNameErrors(name: string, at: string): StatusCause[] {
  const errors = each(at, name, qualifiedNameErrors(name));
  return errors.length > 0 ? errors : standardErrors(name, at, anyStandard);
}

/** Causes in the name of a resource that containers use. */
export function containerResourceNameErrors(name: string, at: string): StatusCause[] {
  const errors = resourceNameErrors(name, at);
  if (name.includes('/')) {
    const why = "doesn't follow extended resource name standard";
    return isNativeResource(name) || isExtendedResource(name) ? errors : [...errors, causes.invalid(at, name, why)];
  }
  return [...errors, ...standardErrors(name, at, containerStandard)];
}

/** Causes in the name of a resource that a pod as a whole can have. */
export function podResourceNameErrors(name: string, at: string): StatusCause[] {
  const errors = resourceNameErrors(name, at);
  if (errors.length > 0 || name === 'cpu' || name === 'memory' || name.startsWith(HUGE_PAGES)) return errors;
  return [causes.notSupported(at, name, ['cpu', HUGE_PAGES, 'memory'])];
}

/** Causes in the name of a resource that a quota bounds. */
export function quotaNameErrors(name: string, at: string): StatusCause[] {
  return [...resourceNameErrors(name, at), ...standardErrors(name, at, quotaStandard)];
}

/** A cause where huge pages are asked for by the part; the name says how large one is. */
export function pageErrors(name: string, value: string, at: string): StatusCause[] {
  if (!name.startsWith(HUGE_PAGES)) return [];
  const size = pageSize(name.slice(HUGE_PAGES.length));
  if (size > 0n && unitsOf(value, 0) % size === 0n) return [];
  return [causes.invalid(at, value, `${value} is not positive integer multiple of ${name}`)];
}

/** Bytes of a page; 0 for what is no size. */
function pageSize(size: string): bigint {
  try {
    return isWhole(size) ? unitsOf(size, 0) : 0n;
  } catch (error) {
    if (error instanceof QuantityError) return 0n;
    throw error;
  }
}

const isWhole = (value: string) => {
  const { unscaled, exponent } = parseQuantity(value);
  return exponent >= 0 || unscaled % 10n ** BigInt(-exponent) === 0n;
};

/** Causes in an amount of a resource: none is negative, and things are counted in whole numbers. */
export function amountErrors(name: string, value: string, at: string): StatusCause[] {
  const out: StatusCause[] = [];
  if (compareQuantities(value, '0') < 0) {
    out.push(causes.invalid(at, value, 'must be greater than or equal to 0'));
  }
  if ((COUNTED.has(name) || isExtendedResource(name)) && !isWhole(value)) {
    out.push(causes.invalid(at, value, 'must be an integer'));
  }
  return out;
}
