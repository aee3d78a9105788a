import { ownValue } from '../../../util/own.ts';
import { APP_ARMOR_ANNOTATION as APP_ARMOR } from '../../api/annotations.ts';
import { isOn } from '../../api/features.ts';
import { objects } from '../../api/fields.ts';
import { isObject, type JsonObject } from '../../api/object.ts';
import { JsonSyntaxError, parseJson } from '../../codec/json/json.ts';
import { has, part, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { descendingPathErrors } from '../shared/paths.ts';
import { tolerationErrors } from './scheduling.ts';
import { containersOf } from './visit.ts';

const MIRROR = 'kubernetes.io/config.mirror';
const TOLERATIONS = 'scheduler.alpha.kubernetes.io/tolerations';
const DELETION_COST = 'controller.kubernetes.io/pod-deletion-cost';
const SECCOMP_POD = 'seccomp.security.alpha.kubernetes.io/pod';
const SECCOMP_CONTAINER = 'container.seccomp.security.alpha.kubernetes.io/';
const LOCALHOST = 'localhost/';

/** How upstream writes the path of an object as a whole. */
export const NO_PATH = '[]';

type Annotations = Readonly<Record<string, string>>;
const annotationsOf = (metadata: JsonObject) => part(metadata, 'annotations') as Annotations;

/** Whether a pod stands for one that its node runs by itself. */
export const isMirror = (metadata: JsonObject): boolean => Object.hasOwn(annotationsOf(metadata), MIRROR);

const isInt32 = (value: string) =>
  /^(0|-\d+|[1-9]\d*)$/.test(value) && Number(value) >= -(2 ** 31) && Number(value) < 2 ** 31;

function writtenTolerations(annotation: string, at: string): StatusCause[] {
  try {
    return tolerationErrors(objects(parseJson(annotation).value), `${at}.${TOLERATIONS}`);
  } catch (error) {
    if (error instanceof JsonSyntaxError) return [causes.invalid(at, TOLERATIONS, error.message)];
    throw error;
  }
}

function seccompErrors(profile: string, at: string): StatusCause[] {
  if (['runtime/default', 'docker/default', 'unconfined'].includes(profile)) return [];
  if (profile.startsWith(LOCALHOST)) return descendingPathErrors(profile.slice(LOCALHOST.length), at);
  return [causes.invalid(at, profile, 'must be a valid seccomp profile')];
}

function appArmorErrors(key: string, profile: string, names: ReadonlySet<string>, at: string): StatusCause[] {
  const container = key.slice(APP_ARMOR.length);
  const out = names.has(container) ? [] : [causes.invalid(`${at}[${key}]`, container, 'container not found')];
  if (['', 'runtime/default', 'unconfined'].includes(profile) || profile.startsWith(LOCALHOST)) return out;
  return [
    ...out,
    causes.invalid(`${at}[${key}]`, profile, `invalid AppArmor profile name: ${JSON.stringify(profile)}`),
  ];
}

/** Causes in annotations that mean something to a pod with this spec; they stand at a path. */
export function podAnnotationErrors(metadata: JsonObject, spec: JsonObject, at: string): StatusCause[] {
  const annotations = annotationsOf(metadata);
  const keys = Object.keys(annotations);
  if (keys.length === 0) return [];
  const names = new Set(containersOf(spec, '').map(([{ name }]) => text(name)));
  const under = (prefix: string) => keys.filter((key) => key.startsWith(prefix));
  const out: StatusCause[] = [];
  if (isMirror(metadata) && text(spec.nodeName) === '') {
    const why = 'must set spec.nodeName if mirror pod annotation is set';
    out.push(causes.invalid(`${at}[${MIRROR}]`, annotations[MIRROR], why));
  }
  if (annotations[TOLERATIONS]) out.push(...writtenTolerations(annotations[TOLERATIONS], at));
  const cost = annotations[DELETION_COST];
  if (cost !== undefined && !isInt32(cost) && isOn('PodDeletionCost')) {
    out.push(causes.invalid(`${at}[${DELETION_COST}]`, cost, 'must be a 32bit integer'));
  }
  return [
    ...out,
    ...[...keys.filter((key) => key === SECCOMP_POD), ...under(SECCOMP_CONTAINER)].flatMap((key) =>
      seccompErrors(annotations[key]!, `${at}.${key}`),
    ),
    ...under(APP_ARMOR).flatMap((key) => appArmorErrors(key, annotations[key]!, names, at)),
  ];
}

const FIXED: readonly [prefix: string, what: string][] = [
  [APP_ARMOR, 'AppArmor annotations'],
  [MIRROR, 'mirror pod annotation'],
];
const fixedAt = (key: string) =>
  FIXED.find(([prefix]) => (prefix.endsWith('/') ? key.startsWith(prefix) : key === prefix))?.[1];

/** Causes where a pod's annotations that stay for its lifetime have changed. */
export function podAnnotationChanges(metadata: JsonObject, old: JsonObject, at: string): StatusCause[] {
  const [now, before] = [annotationsOf(metadata), annotationsOf(old)];
  const changed = Object.keys(before).filter((key) => now[key] !== before[key]);
  const added = Object.keys(now).filter((key) => !Object.hasOwn(before, key));
  const reject = (keys: string[], verb: string) =>
    keys.flatMap((key) => {
      const what = fixedAt(key);
      return what === undefined ? [] : [causes.forbidden(`${at}[${key}]`, `may not ${verb} ${what}`)];
    });
  return [...reject(changed, 'remove or update'), ...reject(added, 'add')];
}

/** How annotations name the types of profiles that are no files of the node. */
const TYPES: Readonly<Record<'seccomp' | 'apparmor', Readonly<Record<string, readonly string[]>>>> = {
  seccomp: { Unconfined: ['unconfined'], RuntimeDefault: ['runtime/default', 'docker/default'] },
  apparmor: { Unconfined: ['unconfined'], RuntimeDefault: ['runtime/default'] },
};

/** A cause where an annotation names another profile than the field does. */
function mismatch(
  annotation: string | undefined,
  profile: JsonObject,
  at: string,
  what: keyof typeof TYPES,
): StatusCause[] {
  if (annotation === undefined) return [];
  const problem = (key: string, part: string) => [
    causes.forbidden(`${at}.${key}`, `${what} ${part} in annotation and field must match`),
  ];
  if (profile.type !== 'Localhost') {
    const known = ownValue(TYPES[what], text(profile.type));
    return known === undefined || known.includes(annotation) ? [] : problem('type', 'type');
  }
  if (!annotation.startsWith(LOCALHOST)) return problem('type', 'type');
  const same = annotation.slice(LOCALHOST.length) === profile.localhostProfile;
  return same ? [] : problem('localhostProfile', 'profile');
}

/** Causes where annotations of a new pod and its fields, which are newer, do not name the same profiles. */
export function profileMismatches(metadata: JsonObject, spec: JsonObject, path: string): StatusCause[] {
  const annotations = annotationsOf(metadata);
  if (Object.keys(annotations).length === 0) return [];
  const context = part(spec, 'securityContext');
  const containers = containersOf(spec, path).map(([container, at]) => ({
    name: text(container.name),
    own: part(container, 'securityContext'),
    at: `${at}.securityContext`,
  }));
  const seccomp = (owner: JsonObject, key: string, at: string) =>
    isObject(owner.seccompProfile)
      ? mismatch(annotations[key], owner.seccompProfile, `${at}.seccompProfile`, 'seccomp')
      : [];
  const out = [
    ...seccomp(context, SECCOMP_POD, `${path}.securityContext`),
    ...containers.flatMap(({ name, own, at }) => seccomp(own, `${SECCOMP_CONTAINER}${name}`, at)),
  ];
  if (part(spec, 'os').name === 'windows') return out;
  const armored = containers.flatMap(({ name, own, at }) => {
    const profile = has(own, 'appArmorProfile') ? own.appArmorProfile : context.appArmorProfile;
    const annotation = annotations[`${APP_ARMOR}${name}`];
    return isObject(profile) ? mismatch(annotation, profile, `${at}.appArmorProfile`, 'apparmor') : [];
  });
  return [...out, ...armored];
}
