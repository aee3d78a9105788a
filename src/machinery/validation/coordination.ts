import type { KubeObject } from '../api/object.ts';
import { compareSemvers, isSemver } from '../cel/library/semver.ts';
import { each, missing, oneOf, part, text, unchanged } from '../meta/checks.ts';
import { qualifiedNameErrors } from '../meta/labels.ts';
import { causes, type StatusCause } from '../status/status.ts';
import type { Validator } from './shared/validator.ts';

function validateLease(object: KubeObject): StatusCause[] {
  const out: StatusCause[] = [];
  const { leaseDurationSeconds: seconds, leaseTransitions: transitions } = part(object, 'spec');
  if (typeof seconds === 'number' && seconds <= 0) {
    out.push(causes.invalid('spec.leaseDurationSeconds', seconds, 'must be greater than 0'));
  }
  if (typeof transitions === 'number' && transitions < 0) {
    out.push(causes.invalid('spec.leaseTransitions', transitions, 'must be greater than or equal to 0'));
  }
  return out;
}

const OLDEST = 'OldestEmulationVersion';

function validateCandidate(object: KubeObject, old?: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const [binary, emulation, strategy] = [text(spec.binaryVersion), text(spec.emulationVersion), text(spec.strategy)];
  const versionErrors = (field: string, version: string): StatusCause[] =>
    version === '' || isSemver(version) ? [] : [causes.invalid(field, version, 'must be a valid semantic version')];
  const orZero = (version: string): string => (isSemver(version) ? version : '0.0.0');
  const out = [
    ...missing(spec, 'spec', ['leaseName']),
    ...versionErrors('spec.emulationVersion', emulation),
    ...missing(spec, 'spec', ['binaryVersion']),
    ...versionErrors('spec.binaryVersion', binary),
  ];
  if (binary !== '' && emulation !== '' && compareSemvers(orZero(binary), orZero(emulation)) < 0)
    out.push(causes.invalid('spec.binaryVersion', binary, 'must be greater than or equal to `emulationVersion`'));
  if (strategy === OLDEST && compareSemvers(orZero(emulation), '0.0.0') === 0)
    out.push(causes.required('spec.emulationVersion', `must be specified when \`strategy\` is '${OLDEST}'`));
  if (strategy === '') out.push(causes.required('spec.strategy'));
  else if (strategy.includes('/')) out.push(...each('spec.strategy.strategy', strategy, qualifiedNameErrors(strategy)));
  else out.push(...oneOf(strategy, 'spec.strategy.strategy', [OLDEST]));
  return old ? [...out, ...unchanged(spec.leaseName, part(old, 'spec').leaseName, 'spec.leaseName')] : out;
}

/** Leases and their candidates. */
export const coordinationValidators: readonly [string, Validator][] = [
  ['coordination.k8s.io/leases', { create: validateLease }],
  ['coordination.k8s.io/leasecandidates', { create: validateCandidate, update: validateCandidate }],
];
