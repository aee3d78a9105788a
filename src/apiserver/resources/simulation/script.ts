/** The annotations that say what the containers of a simulated pod do. */
import { mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../../machinery/api/object.ts';
import {
  SIMULATE,
  SIMULATE_CONTAINER,
  SIMULATE_DURATION,
  SIMULATE_EXIT_CODE,
  SIMULATE_FAILURES,
} from '../../../machinery/meta/simulation.ts';
import { daysAsHours } from '../../../util/days.ts';
import { parseDuration } from '../../request/numbers.ts';

export const SCRIPT_ANNOTATIONS: readonly string[] = [
  SIMULATE,
  SIMULATE_DURATION,
  SIMULATE_CONTAINER,
  SIMULATE_EXIT_CODE,
  SIMULATE_FAILURES,
];

const FAILING = ['fail', 'oom', 'fail-pull', 'unhealthy'] as const;
const BEHAVIORS = ['', ...FAILING, 'keep', 'unready', 'run'] as const;
/** Each failure is a write. */
const MAX_FAILURES = 100;
const MAX_EXIT_CODE = 255;

export interface Script {
  behavior: (typeof BEHAVIORS)[number];
  /** The containers that it is about. Undefined for all under `containers`. */
  containers: ReadonlySet<string> | undefined;
  /** Of one attempt. */
  duration: number | undefined;
  exitCode: number;
  /** How many attempts fail. */
  failures: number;
  /** Why the annotations cannot be followed. */
  error: string | undefined;
}

export const containerNamesOf = (spec: JsonValue | undefined): Set<string> => {
  const { initContainers, containers } = mapOf(spec);
  return new Set([...objects(initContainers), ...objects(containers)].map(({ name }) => text(name)));
};

const isCount = (value: JsonValue, min: number, max: number): boolean =>
  /^\d{1,3}$/.test(text(value)) && Number(value) >= min && Number(value) <= max;

function errorOf(annotations: JsonObject, spec: JsonValue | undefined, script: Script): string | undefined {
  const { [SIMULATE_EXIT_CODE]: exitCode, [SIMULATE_FAILURES]: failures } = annotations;
  const { behavior, containers, duration = 0 } = script;
  if (!BEHAVIORS.includes(behavior)) return `${SIMULATE} must be fail, oom, fail-pull, unhealthy, keep, unready or run`;
  if (duration < 0) return `${SIMULATE_DURATION} must be a duration such as 30s`;
  if (containers?.isSubsetOf(containerNamesOf(spec)) === false)
    return `${SIMULATE_CONTAINER} must name containers or init containers of the pod, separated by commas`;
  if (exitCode !== undefined && behavior !== 'fail') return `${SIMULATE_EXIT_CODE} needs ${SIMULATE}: fail`;
  if (exitCode !== undefined && !isCount(exitCode, 1, MAX_EXIT_CODE))
    return `${SIMULATE_EXIT_CODE} must be a number from 1 to ${MAX_EXIT_CODE}`;
  if (failures === undefined) return undefined;
  if (!isFailing(script)) return `${SIMULATE_FAILURES} needs ${SIMULATE}: fail, oom, fail-pull or unhealthy`;
  return isCount(failures, 0, MAX_FAILURES)
    ? undefined
    : `${SIMULATE_FAILURES} must be a number from 0 to ${MAX_FAILURES}`;
}

export const isFailing = ({ behavior }: Script): boolean => FAILING.some((one) => one === behavior);

/** Of a pod or a pod template. */
export function scriptOf({ metadata, spec }: JsonObject): Script {
  const annotations = mapOf(mapOf(metadata).annotations);
  const { [SIMULATE_CONTAINER]: names, [SIMULATE_DURATION]: given } = annotations;
  const duration = given === undefined ? undefined : parseDuration(daysAsHours(text(given)));
  const script: Script = {
    behavior: text(annotations[SIMULATE]) as Script['behavior'],
    containers:
      names === undefined
        ? undefined
        : new Set(
            text(names)
              .split(',')
              .map((name) => name.trim()),
          ),
    duration: typeof duration === 'string' ? -1 : duration,
    exitCode: Number(annotations[SIMULATE_EXIT_CODE] ?? 1),
    failures: Number(annotations[SIMULATE_FAILURES] ?? Infinity),
    error: undefined,
  };
  const error = errorOf(annotations, spec, script);
  return error === undefined ? script : { ...script, error: `the annotation ${error}` };
}
