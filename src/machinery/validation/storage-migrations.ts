import { condition } from '../api/fields.ts';
import type { JsonObject, KubeObject } from '../api/object.ts';
import { joined, part, text, unchanged } from '../meta/checks.ts';
import { dns1035LabelErrors, dnsSubdomainErrors } from '../meta/names.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { conditionErrors } from './shared/conditions.ts';
import type { Validator } from './shared/validator.ts';

const VERSION = 'status.resourceVersion';

function targetOf(object: KubeObject): { group: string; resource: string } {
  const { group, resource } = part(part(object, 'spec'), 'resource');
  return { group: text(group), resource: text(resource) };
}

function validateMigration(object: KubeObject): StatusCause[] {
  const { group, resource } = targetOf(object);
  return [
    ...(resource === ''
      ? [causes.required('spec.resource.resource', 'resource is required to be set')]
      : joined('spec.resource.resource', resource, dns1035LabelErrors(resource))),
    ...(group === '' ? [] : joined('spec.resource.group', group, dnsSubdomainErrors(group))),
  ];
}

const validateChange = (object: KubeObject, old: KubeObject): StatusCause[] => [
  ...validateMigration(object),
  ...unchanged({ Resource: targetOf(object) }, { Resource: targetOf(old) }, 'spec'),
];

const holds = (status: JsonObject, type: string): boolean => condition(status.conditions, type)?.status === 'True';

function validateStatus(object: KubeObject, old: KubeObject): StatusCause[] {
  const [status, before] = [part(object, 'status'), part(old, 'status')];
  const [version, oldVersion] = [text(status.resourceVersion), text(before.resourceVersion)];
  const out: StatusCause[] = [];
  if (version !== '' && !/^[1-9]\d*$/.test(version))
    out.push(causes.invalid(VERSION, version, `resource version is not well formed: ${version}`));
  out.push(...conditionErrors(status, 'status'));
  if (oldVersion !== '') out.push(...unchanged(version, oldVersion, VERSION));
  const reject = (why: string) => out.push(causes.invalid('status.conditions', status.conditions, why));
  const loses = (type: string) => holds(before, type) && !holds(status, type);
  if (holds(status, 'Succeeded') && holds(status, 'Failed'))
    reject('Both success and failed conditions cannot be true at the same time');
  if (loses('Succeeded')) reject('Success condition cannot be set to false once it is true');
  if (loses('Failed')) reject('Failed condition cannot be set to false once it is true');
  return out;
}

export const migrationValidators: readonly [string, Validator][] = [
  ['storagemigration.k8s.io/storageversionmigrations', { create: validateMigration, update: validateChange }],
  ['storagemigration.k8s.io/storageversionmigrations/status', { update: validateStatus }],
];
