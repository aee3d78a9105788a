import { isNumeric } from '../../../util/go-numbers.ts';
import type { JsonObject, JsonValue } from '../../api/object.ts';
import { each, has, integer, nonNegative, oneOf, part, parts, text, texts } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { portErrors, portNameErrors } from '../shared/ports.ts';
import { stopSignalErrors } from './stop-signals.ts';

const HEADER = '[-A-Za-z0-9]+';
const headerPattern = new RegExp(`^${HEADER}$`);
const HEADER_RULE = `a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for validation is '${HEADER}')`;

/** Causes where a value is neither a port nor the name of one. */
function portOrNameErrors(port: JsonValue | undefined, at: string): StatusCause[] {
  return typeof port === 'string' ? each(at, port, portNameErrors(port)) : portErrors(integer(port), at);
}

function httpErrors(action: JsonObject, at: string): StatusCause[] {
  const headers = parts(action, 'httpHeaders').map(({ name }) => text(name));
  return [
    ...(text(action.path) === '' ? [causes.required(`${at}.path`)] : []),
    ...portOrNameErrors(action.port, `${at}.port`),
    ...oneOf(action.scheme, `${at}.scheme`, ['HTTP', 'HTTPS']),
    ...headers.flatMap((name) => each(`${at}.httpHeaders`, name, headerPattern.test(name) ? [] : [HEADER_RULE])),
  ];
}

type Action = (action: JsonObject, at: string, grace: JsonValue | undefined) => StatusCause[];

/** What a probe or a hook can do, in the order in which upstream looks. */
const ACTIONS: Readonly<Record<string, Action>> = {
  exec: (action, at) => (texts(action, 'command').length === 0 ? [causes.required(`${at}.command`)] : []),
  httpGet: httpErrors,
  tcpSocket: ({ port }, at) => portOrNameErrors(port, `${at}.port`),
  grpc: ({ port }, at) => portErrors(integer(port), `${at}.port`),
  sleep: (action, at, grace) => {
    const seconds = integer(action.seconds);
    if (!isNumeric(grace) || (seconds >= 0 && seconds <= grace)) return [];
    const why = `must be non-negative and less than terminationGracePeriodSeconds (${grace})`;
    return [causes.invalid(at, seconds, why)];
  },
};

function handlerErrors(handler: JsonObject, at: string, grace: JsonValue | undefined): StatusCause[] {
  const [first, ...others] = Object.keys(ACTIONS).filter((key) => has(handler, key));
  if (first === undefined) return [causes.required(at, 'must specify a handler type')];
  return [
    ...ACTIONS[first]!(part(handler, first), `${at}.${first}`, grace),
    ...others.map((key) => causes.forbidden(`${at}.${key}`, 'may not specify more than 1 handler type')),
  ];
}

const NUMBERS = ['initialDelaySeconds', 'timeoutSeconds', 'periodSeconds', 'successThreshold', 'failureThreshold'];

function probeErrors(container: JsonObject, key: string, at: string, grace: JsonValue | undefined): StatusCause[] {
  if (!has(container, key)) return [];
  const probe = part(container, key);
  const here = `${at}.${key}`;
  const out = [...handlerErrors(probe, here, grace), ...nonNegative(probe, here, NUMBERS)];
  const own = probe.terminationGracePeriodSeconds;
  if (isNumeric(own) && own <= 0) {
    out.push(causes.invalid(`${here}.terminationGracePeriodSeconds`, own, 'must be greater than 0'));
  }
  if (key === 'readinessProbe') {
    if (!isNumeric(own)) return out;
    const why = 'must not be set for readinessProbes';
    return [...out, causes.invalid(`${here}.terminationGracePeriodSeconds`, own, why)];
  }
  const threshold = probe.successThreshold;
  if (threshold === undefined || threshold === 1) return out;
  return [...out, causes.invalid(`${here}.successThreshold`, threshold, 'must be 1')];
}

/** Fields of a container that only lasting ones may have. */
export const LASTING_FIELDS: readonly string[] = ['lifecycle', 'livenessProbe', 'readinessProbe', 'startupProbe'];

/** Causes in the hooks and probes of a container at a path, in a pod with this spec. */
export function handlersErrors(container: JsonObject, pod: JsonObject, at: string): StatusCause[] {
  const grace = pod.terminationGracePeriodSeconds;
  const lifecycle = part(container, 'lifecycle');
  const hooks = ['postStart', 'preStop'].filter((key) => has(lifecycle, key));
  return [
    ...hooks.flatMap((key) => handlerErrors(part(lifecycle, key), `${at}.lifecycle.${key}`, grace)),
    ...stopSignalErrors(container, pod, at),
    ...LASTING_FIELDS.slice(1).flatMap((key) => probeErrors(container, key, at, grace)),
  ];
}
