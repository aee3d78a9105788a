import { trimRight } from '../../util/go-strings.ts';
import type { KubeObject } from '../api/object.ts';
import { each, has, integer, missing, oneOf, part, parts, text } from '../meta/checks.ts';
import { dns1035LabelErrors, dnsSubdomainErrors, pathSegment } from '../meta/names.ts';
import { causes, type StatusCause } from '../status/status.ts';
import type { Validator } from './shared/validator.ts';

const PORT_RULE = 'port is not valid: must be between 1 and 65535, inclusive';

function nameFaults(object: KubeObject, group: string, version: string): StatusCause[] {
  const expected = `${version}.${group}`;
  const why = `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(expected)}`;
  return (['generateName', 'name'] as const).flatMap((key) => {
    const { [key]: given = '' } = object.metadata;
    const told = given === '' || pathSegment(given, key === 'generateName').length > 0;
    return told || given === expected ? [] : [causes.invalid(`metadata.${key}`, given, why)];
  });
}

function validatePriority(value: number, limit: number, at: string): StatusCause[] {
  return value > 0 && value <= limit ? [] : [causes.invalid(at, value, `must be positive and less than ${limit}`)];
}

const byteLength = (base64: string) => Math.floor((trimRight(base64, '=').length * 3) / 4);

function validateService(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const bundle = text(spec.caBundle);
  const insecure = spec.insecureSkipTLSVerify === true;
  const out: StatusCause[] = [];
  if (!has(spec, 'service')) {
    if (bundle !== '') {
      const why = 'local APIServices may not have a caBundle';
      out.push(causes.invalid('spec.caBundle', `${byteLength(bundle)} bytes`, why));
    }
    const why = 'local APIServices may not have insecureSkipTLSVerify';
    return insecure ? [...out, causes.invalid('spec.insecureSkipTLSVerify', true, why)] : out;
  }
  const service = part(spec, 'service');
  out.push(...missing(service, 'spec.service', ['namespace', 'name']));
  const port = integer(service.port);
  if (port < 1 || port > 65535) out.push(causes.invalid('spec.service.port', port, PORT_RULE));
  if (!insecure || bundle === '') return out;
  return [...out, causes.invalid('spec.insecureSkipTLSVerify', true, 'may not be true if caBundle is present')];
}

function validateApiService(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const [group, version] = [text(spec.group), text(spec.version)];
  const out = nameFaults(object, group, version);
  if (group === '' && version !== 'v1') {
    out.push(causes.required('spec.group', 'only v1 may have an empty group and it better be legacy kube'));
  }
  if (group !== '') out.push(...each('spec.group', group, dnsSubdomainErrors(group)));
  return [
    ...out,
    ...each('spec.version', version, dns1035LabelErrors(version)),
    ...validatePriority(integer(spec.groupPriorityMinimum), 20000, 'spec.groupPriorityMinimum'),
    ...validatePriority(integer(spec.versionPriority), 1000, 'spec.versionPriority'),
    ...validateService(object),
  ];
}

const STATUSES = ['True', 'False', 'Unknown'];

/** Registrations of API groups. */
export const apiRegistrationValidators: readonly [string, Validator][] = [
  ['apiregistration.k8s.io/apiservices', { create: validateApiService }],
  [
    'apiregistration.k8s.io/apiservices/status',
    {
      update: (object) =>
        parts(part(object, 'status'), 'conditions').flatMap(({ status }, i) =>
          oneOf(status, `status.conditions[${i}].status`, STATUSES, false),
        ),
    },
  ],
];
