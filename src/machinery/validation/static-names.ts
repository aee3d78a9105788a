import { isOn } from '../api/features.ts';
import { causes, type StatusCause } from '../status/status.ts';
import type { Validator } from './shared/validator.ts';

const SUFFIX = '.static.k8s.io';
const RESERVED = `names ending with "${SUFFIX}" are reserved for static manifest-based configurations and cannot be managed via the API`;

const nameFaults = (name = ''): StatusCause[] =>
  isOn('ManifestBasedAdmissionControlConfig') && name.endsWith(SUFFIX)
    ? [causes.invalid('metadata.name', name, RESERVED)]
    : [];

/** Makes a validator of admission configuration reject new objects with a reserved name. Existing ones can be updated. */
export function reservingStaticNames([key, validator]: [string, Validator]): [string, Validator] {
  const { create } = validator;
  if (create === undefined) return [key, validator];
  return [
    key,
    { update: create, ...validator, create: (object) => [...create(object), ...nameFaults(object.metadata.name)] },
  ];
}
