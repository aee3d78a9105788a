/** Keeps Secret values and the source's credentials out of the copy. */
import { BOOTSTRAP_TOKEN_SECRET, TOKEN_SECRET } from '../../apiserver/resources/controlled.ts';
import { at, mapOf } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { ImportFlags } from './flags.ts';
import { labelOf, type Notes } from './notes.ts';

/** Any other annotation may repeat the values, as those of kubectl, kapp, Rancher and OpenShift do. */
const SAFE_ANNOTATION =
  /^((meta\.)?helm\.sh\/|kubernetes\.io\/service-account\.(name|uid)$|argocd\.argoproj\.io\/tracking-id$)/;
/** Validation requires JSON in these. */
const JSON_KEYS: readonly string[] = ['.dockerconfigjson', '.dockercfg'];

/** Helm stores a release's values and rendered Secrets in a Secret or, with another driver, in a ConfigMap. */
const isHelmRelease = (object: KubeObject): boolean =>
  object.kind === 'Secret'
    ? object.type === 'helm.sh/release.v1'
    : object.metadata.labels?.owner === 'helm' && at(object, 'data', 'release') !== undefined;

/** The result is not immutable, so that the real values can be put in. */
function withKeys({ apiVersion, kind, type, metadata }: KubeObject, keys: string[]): KubeObject {
  const annotations = Object.entries(metadata.annotations ?? {}).filter(([key]) => SAFE_ANNOTATION.test(key));
  const data = Object.fromEntries(keys.map((key) => [key, btoa(JSON_KEYS.includes(key) ? '{}' : 'redacted')]));
  return {
    apiVersion: apiVersion!,
    kind: kind!,
    type,
    metadata: { ...metadata, annotations: Object.fromEntries(annotations) },
    data,
  };
}

/** For a Secret or ConfigMap. Undefined: leave it out. */
export function withoutSecrets(
  object: KubeObject,
  included: ImportFlags['includeSecrets'],
  notes: Notes,
): KubeObject | undefined {
  if (isHelmRelease(object)) {
    if (included !== undefined) return object;
    notes.add('Not copied: Helm releases, which can hold secret values (see --include-secrets)', labelOf(object));
    return undefined;
  }
  if (object.kind !== 'Secret') return object;
  if (object.type === BOOTSTRAP_TOKEN_SECRET) {
    notes.add('Not copied: bootstrap tokens');
    return undefined;
  }
  // The copy's controller issues a token of its own.
  if (object.type === TOKEN_SECRET) return withKeys(object, []);
  if (included === 'all') return object;
  notes.add('Changed: values are replaced by "redacted"', labelOf(object));
  return withKeys(object, Object.keys(mapOf(object.data)));
}
