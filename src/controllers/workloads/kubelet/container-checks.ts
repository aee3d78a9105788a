/** What a kubelet checks when it creates and probes a container, in its order. */

import { containersOf } from '../../../apiserver/admission/pods.ts';
import { inNamespace } from '../../../apiserver/resources/change.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { parseImageName } from '../../../machinery/meta/image-name.ts';
import { SIMULATE } from '../../../machinery/meta/simulation.ts';
import { quote } from '../../../machinery/status/status.ts';
import { type Check, DATA_KINDS, dataCheck, type Finding, hasKey } from './findings.ts';
import { subPathCheck } from './sub-paths.ts';

const PROBES = [
  ['startupProbe', 'Startup', 'never-started'],
  ['readinessProbe', 'Readiness', 'never-ready'],
  ['livenessProbe', 'Liveness', 'none'],
] as const;
const KEY_REFERENCES = { secret: 'secretKeyRef', configMap: 'configMapKeyRef' };
const MAX_SHOWN_IMAGE = 400;

interface Subject {
  pod: KubeObject;
  container: JsonObject;
  /** Of the pod's containers. */
  names: ReadonlySet<string>;
  /** The volumes that some container mounts. */
  mounted: ReadonlySet<string>;
  /** The references of image volumes that do not parse, by volume. */
  invalidImages: ReadonlyMap<string, string>;
}

/** As the kubelet names a pod in messages. */
export const podLabel = ({ metadata: { name, namespace, uid } }: KubeObject): string => `${name}_${namespace}(${uid})`;

const configError = ({ container }: Subject, message: string): Finding => ({
  reason: 'Failed',
  message: `Error: ${message}`,
  effect: 'hold-container',
  container: text(container.name),
  waiting: { reason: 'CreateContainerConfigError', message },
});

function imageError(image: string): string | undefined {
  const parsed = parseImageName(image);
  if (!('error' in parsed)) return undefined;
  const shown = quote(image.slice(0, MAX_SHOWN_IMAGE));
  return `Failed to apply default image tag ${shown}: couldn't parse image name ${shown}: ${parsed.error}`;
}

function imageCheck({ container, invalidImages }: Subject): Check {
  const ofVolumes = objects(container.volumeMounts).map(({ name }) => invalidImages.get(text(name)));
  const message = ofVolumes.find(Boolean) ?? imageError(text(container.image));
  if (message === undefined) return undefined;
  const waiting = { reason: 'InvalidImageName', message };
  return {
    reason: 'InspectFailed',
    message,
    effect: 'hold-container',
    container: text(container.name),
    waiting,
    isOfVolume: ofVolumes.some(Boolean),
  };
}

/** For `fail-pull`. */
export function pullFailure({ name, image, imagePullPolicy }: JsonObject): Finding {
  const [shown, held] = [
    quote(text(image).slice(0, MAX_SHOWN_IMAGE)),
    { effect: 'hold-container', container: text(name) } as const,
  ];
  if (imagePullPolicy === 'Never') {
    const absent = {
      reason: 'ErrImageNeverPull',
      message: `Container image ${shown} is not present with pull policy of Never`,
    };
    return { ...held, ...absent, waiting: absent };
  }
  const cause = `the pod has the annotation ${SIMULATE}: fail-pull`;
  const waiting = { reason: 'ImagePullBackOff', message: `Back-off pulling image ${shown}: ErrImagePull: ${cause}` };
  return { ...held, reason: 'Failed', message: `Failed to pull image ${shown}: ${cause}`, waiting };
}

function* deviceChecks(subject: Subject): Generator<Check> {
  for (const { devicePath } of objects(subject.container.volumeDevices))
    if (!text(devicePath).startsWith('/'))
      yield configError(subject, `error DevicePath \`${devicePath}\` must be an absolute path`);
}

export function resourceFieldError(source: JsonValue | undefined, names: ReadonlySet<string>): string | undefined {
  const name = text(at(source, 'resourceFieldRef', 'containerName'));
  return name === '' || names.has(name) ? undefined : `container ${name} not found`;
}

function* environmentChecks(subject: Subject): Generator<Check> {
  const describe = (cause: string): Finding => configError(subject, cause);
  for (const source of objects(subject.container.envFrom))
    for (const kind of DATA_KINDS) yield dataCheck(kind, source[`${kind}Ref`], describe);
  for (const { valueFrom } of objects(subject.container.env)) {
    for (const kind of DATA_KINDS) {
      const reference = at(valueFrom, KEY_REFERENCES[kind]);
      const key = at(reference, 'key');
      yield dataCheck(kind, reference, describe, (object) =>
        hasKey(object.data, key) ? undefined : `couldn't find key ${key} in ${object.kind} ${inNamespace(object)}`,
      );
    }
    const error = resourceFieldError(valueFrom, subject.names);
    if (error !== undefined) yield describe(error);
    const { volumeName, optional } = mapOf(at(valueFrom, 'fileKeyRef'));
    if (volumeName !== undefined && optional !== true && !subject.mounted.has(text(volumeName)))
      yield { ...describe(`cannot find the volume "${volumeName}" referenced by FileKeyRef`), isUncertain: true };
  }
}

function userCheck(subject: Subject): Check {
  const { pod, container } = subject;
  const effective = (field: string): JsonValue | undefined =>
    at(container, 'securityContext', field) ?? at(pod, 'spec', 'securityContext', field);
  if (effective('runAsNonRoot') !== true || effective('runAsUser') !== 0) return undefined;
  return configError(
    subject,
    `container's runAsUser breaks non-root policy (pod: "${podLabel(pod)}", container: ${container.name})`,
  );
}

/** The port name of a probe or hook, if its container has no such port. */
export function unknownPort(container: JsonObject, handler: JsonValue | undefined): string | undefined {
  const port = at(handler, 'httpGet', 'port') ?? at(handler, 'tcpSocket', 'port');
  return typeof port === 'string' && !objects(container.ports).some(({ name }) => name === port) ? port : undefined;
}

function* portChecks({ container: spec }: Subject): Generator<Check> {
  const container = text(spec.name);
  const hook = at(spec, 'lifecycle', 'postStart');
  if (at(hook, 'tcpSocket') !== undefined || unknownPort(spec, hook) !== undefined)
    yield { reason: 'FailedPostStartHook', message: 'PostStartHook failed', effect: 'crash', container };
  for (const [field, type, effect] of PROBES) {
    const port = unknownPort(spec, spec[field]);
    if (port === undefined) continue;
    const message = `${type} probe errored and resulted in unknown state: strconv.Atoi: parsing "${port}": invalid syntax`;
    yield { reason: 'Unhealthy', message, effect, container };
  }
}

export const containerNames = (pod: KubeObject): Set<string> =>
  new Set(containersOf(mapOf(pod.spec)).map(({ name }) => text(name)));

export function* containerChecks(pod: KubeObject): Generator<Check> {
  const [names, invalidImages] = [containerNames(pod), new Map<string, string>()];
  for (const { name, image } of objects(at(pod, 'spec', 'volumes'))) {
    const error = image === undefined ? undefined : imageError(text(at(image, 'reference')));
    if (error !== undefined) invalidImages.set(text(name), error);
  }
  const containers = containersOf(mapOf(pod.spec));
  const mounted = new Set(
    containers.flatMap(({ volumeMounts }) => objects(volumeMounts).map(({ name }) => text(name))),
  );
  for (const container of containers) {
    const subject = { pod, container, names, mounted, invalidImages };
    yield imageCheck(subject);
    yield* deviceChecks(subject);
    yield* environmentChecks(subject);
    yield subPathCheck(pod, container, (cause) => configError(subject, cause));
    yield userCheck(subject);
    yield* portChecks(subject);
  }
}
