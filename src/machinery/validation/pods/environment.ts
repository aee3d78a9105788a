import { isOn } from '../../api/features.ts';
import type { JsonObject } from '../../api/object.ts';
import { each, has, part, parts, requiredText, text } from '../../meta/checks.ts';
import { configKeyErrors, dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { filePathErrors } from '../shared/paths.ts';
import { ENVIRONMENT_FIELDS, fieldReferenceErrors, resourceReferenceErrors } from './field-references.ts';

const ENV_NAME = /^[ -<>-~]+$/;
const ENV_RULE = "a valid environment variable name must consist only of printable ASCII characters other than '='";

const nameErrors = (name: string) => (ENV_NAME.test(name) ? [] : [ENV_RULE]);

function keyReferenceErrors(ref: JsonObject, at: string): StatusCause[] {
  const [name, key] = [text(ref.name), text(ref.key)];
  const out = each(`${at}.name`, name, dnsSubdomainErrors(name));
  return [...out, ...requiredText(key, `${at}.key`, configKeyErrors)];
}

function fileReferenceErrors(ref: JsonObject, at: string): StatusCause[] {
  const [key, volume, path] = [text(ref.key), text(ref.volumeName), text(ref.path)];
  const out = requiredText(key, `${at}.key`, nameErrors);
  out.push(...requiredText(volume, `${at}.volumeName`, dnsLabelErrors));
  return [...out, ...(path === '' ? [causes.required(`${at}.path`)] : filePathErrors(path, `${at}.path`))];
}

/** Where values can come from, in the order in which upstream looks. */
const SOURCES: Readonly<Record<string, (ref: JsonObject, at: string) => StatusCause[]>> = {
  fieldRef: (ref, at) => fieldReferenceErrors(ref, ENVIRONMENT_FIELDS, at),
  resourceFieldRef: (ref, at) => resourceReferenceErrors(ref, at, false),
  configMapKeyRef: keyReferenceErrors,
  secretKeyRef: keyReferenceErrors,
  fileKeyRef: fileReferenceErrors,
};

function validateSource(env: JsonObject, at: string): StatusCause[] {
  if (!has(env, 'valueFrom')) return [];
  const from = part(env, 'valueFrom');
  const present = Object.keys(SOURCES).filter((key) => has(from, key));
  const out = present.flatMap((key) => SOURCES[key]!(part(from, key), `${at}.${key}`));
  const error = (why: string) => [...out, causes.invalid(at, '', why)];
  if (present.length === 0) {
    const last = isOn('EnvFiles') ? ', `secretKeyRef` or `fileKeyRef`' : ' or `secretKeyRef`';
    return error(`must specify one of: \`fieldRef\`, \`resourceFieldRef\`, \`configMapKeyRef\`${last}`);
  }
  if (text(env.value) !== '') return error('may not be specified when `value` is not empty');
  return present.length > 1 ? error('may not have more than one field specified at a time') : out;
}

/** Causes in the environment of a container at a path. */
export function environmentErrors(container: JsonObject, at: string): StatusCause[] {
  const variables = parts(container, 'env').flatMap((env, i) => {
    const here = `${at}.env[${i}]`;
    return [...requiredText(env.name, `${here}.name`, nameErrors), ...validateSource(env, `${here}.valueFrom`)];
  });
  const sources = parts(container, 'envFrom').flatMap((source, i) => {
    const prefix = text(source.prefix);
    const out = prefix === '' ? [] : each(`${at}.envFrom[${i}].prefix`, prefix, nameErrors(prefix));
    const present = ['configMapRef', 'secretRef'].filter((key) => has(source, key));
    for (const key of present) {
      out.push(...requiredText(part(source, key).name, `${at}.envFrom[${i}].${key}.name`, dnsSubdomainErrors));
    }
    if (present.length === 1) return out;
    const why =
      present.length === 0
        ? 'must specify one of: `configMapRef` or `secretRef`'
        : 'may not have more than one field specified at a time';
    return [...out, causes.invalid(`${at}.envFrom`, '', why)];
  });
  return [...variables, ...sources];
}
