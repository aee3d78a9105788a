import { isOn } from '../../api/features.ts';
import type { JsonObject } from '../../api/object.ts';
import { compareQuantities } from '../../api/quantity.ts';
import { each, has, oneOf, part, parts, requiredOneOf, text, textsAt } from '../../meta/checks.ts';
import { dnsLabelErrors } from '../../meta/names.ts';
import { counted } from '../../status/cause-limit.ts';
import { causes, quote, type StatusCause } from '../../status/status.ts';
import { containerPortErrors, hostPortErrors } from '../shared/ports.ts';
import { allowsOvercommit, amountErrors, containerResourceNameErrors, pageErrors } from '../shared/resource-names.ts';
import { environmentErrors } from './environment.ts';
import { handlersErrors, LASTING_FIELDS } from './handlers.ts';
import { deviceErrors, mountErrors, type Volumes } from './mounts.ts';
import { containerSecurityErrors } from './security.ts';

const PULL_POLICIES = ['Always', 'IfNotPresent', 'Never'];
const RESTART_POLICIES = ['Always', 'Never', 'OnFailure'];
const MAX_RULES = 20;
const MAX_EXIT_CODES = 255;

type NameCheck = (name: string, at: string) => StatusCause[];

/** Causes in each amount; `more` looks at it beside others. */
function amountsErrors(
  amounts: JsonObject,
  at: string,
  checkName: NameCheck,
  more: (name: string, amount: string) => StatusCause[] = () => [],
): StatusCause[] {
  return Object.entries(amounts).flatMap(([name, amount]) => [
    ...checkName(name, `${at}[${name}]`),
    ...amountErrors(name, text(amount), `${at}[${name}]`),
    ...more(name, text(amount)),
    ...pageErrors(name, text(amount), `${at}[${name}]`),
  ]);
}

/** What is asked for is within its limit; what nothing can be lent of is asked for as it is limited. */
function requestErrors(name: string, amount: string, limit: string, at: string): StatusCause[] {
  const lends = allowsOvercommit(name);
  if (limit === '') {
    if (lends) return [];
    return [causes.required(`${at}.limits`, 'Limit must be set for non overcommitable resources')];
  }
  const order = compareQuantities(amount, limit);
  if (!lends && order !== 0) {
    return [causes.invalid(`${at}.requests`, amount, `must be equal to ${name} limit of ${limit}`)];
  }
  if (order <= 0) return [];
  return [causes.invalid(`${at}.requests`, amount, `must be less than or equal to ${name} limit of ${limit}`)];
}

/** Causes in the resources of a container, of a pod, or in the overhead of one, at a path. */
export function resourceErrors(
  resources: JsonObject,
  at: string,
  checkName: NameCheck = containerResourceNameErrors,
): StatusCause[] {
  const [limits, requests] = [part(resources, 'limits'), part(resources, 'requests')];
  const names = [...Object.keys(limits), ...Object.keys(requests)];
  const out = [
    ...amountsErrors(limits, `${at}.limits`, checkName),
    ...amountsErrors(requests, `${at}.requests`, checkName, (name, amount) =>
      requestErrors(name, amount, text(limits[name]), at),
    ),
  ];
  const huge = names.some((name) => name.startsWith('hugepages-'));
  if (!huge || names.includes('cpu') || names.includes('memory')) return out;
  return [...out, causes.forbidden(at, 'HugePages require cpu or memory')];
}

/** Causes in the claims that a container uses: of all of one, or of one request, and each only once. */
export function claimErrors(resources: JsonObject, known: ReadonlySet<string>, path: string): StatusCause[] {
  const used = new Set<string>();
  const requestCounts = new Map<string, number>();
  return parts(resources, 'claims').flatMap((claim, i) => {
    const at = `${path}.claims[${i}]`;
    const [name, request] = [text(claim.name), text(claim.request)];
    if (name === '') return [causes.required(at)];
    const out: StatusCause[] = [];
    if (used.has(name)) out.push(causes.duplicate(at, name));
    else {
      const key = request === '' ? name : `${name}/${request}`;
      if (request !== '') out.push(...each(`${at}.request`, request, dnsLabelErrors(request)));
      if (used.has(key)) out.push(causes.duplicate(at, key));
      else if (request === '') {
        out.push(...Array.from({ length: requestCounts.get(name) ?? 0 }, () => causes.duplicate(at, name)));
      } else requestCounts.set(name, (requestCounts.get(name) ?? 0) + 1);
      used.add(key);
    }
    if (known.has(name)) return out;
    const where = known.size === 0 ? ' which is empty' : `: ${[...known].sort().join(', ')}`;
    const message = `Not found: ${quote(name)}: must be one of the names in pod.spec.resourceClaims${where}`;
    return [...out, counted({ reason: 'FieldValueNotFound', message, field: at })];
  });
}

/** What containers may refer to. */
interface Declared {
  volumes: Volumes;
  claims: ReadonlySet<string>;
}

export const claimsOf = (pod: JsonObject): Set<string> =>
  textsAt(
    parts(pod, 'resourceClaims').filter(({ name }) => text(name) !== ''),
    'name',
  );

function resizeErrors(container: JsonObject, pod: JsonObject, path: string): StatusCause[] {
  const at = `${path}.resizePolicy`;
  const seen = new Set<string>();
  return parts(container, 'resizePolicy').flatMap((policy, i) => {
    const [resource, restart] = [text(policy.resourceName), text(policy.restartPolicy)];
    const out = seen.has(resource) ? [causes.duplicate(`${at}[${i}]`, resource)] : [];
    seen.add(resource);
    out.push(...requiredOneOf(resource, at, ['cpu', 'memory']));
    out.push(...requiredOneOf(restart, at, ['NotRequired', 'RestartContainer']));
    if (pod.restartPolicy === 'Never' && restart !== 'NotRequired') {
      out.push(causes.invalid(at, restart, "must be 'NotRequired' when pod `restartPolicy` is 'Never'"));
    }
    return out;
  });
}

/** Causes in when a container is started again; rules need a policy. */
function restartErrors(container: JsonObject, at: string, isInit = false): StatusCause[] {
  const rules = parts(container, 'restartPolicyRules');
  const mayRestartAll = isOn('RestartAllContainersOnContainerExits');
  if (isInit && container.restartPolicy === 'Always' && rules.length > 0 && !mayRestartAll) {
    const why = 'restartPolicyRules are not allowed for init containers with restart policy Always';
    return [causes.forbidden(`${at}.restartPolicyRules`, why)];
  }
  const out: StatusCause[] = [];
  if (has(container, 'restartPolicy')) {
    out.push(...oneOf(container.restartPolicy, `${at}.restartPolicy`, RESTART_POLICIES));
  } else if (rules.length > 0) {
    out.push(causes.required(`${at}.restartPolicy`, 'must specify restartPolicy when restart rules are used'));
    if (isInit) return out;
  }
  if (rules.length > MAX_RULES) out.push(causes.tooMany(`${at}.restartPolicyRules`, rules.length, MAX_RULES));
  for (const [i, rule] of rules.entries()) {
    const here = `${at}.restartPolicyRules[${i}]`;
    out.push(
      ...oneOf(rule.action, `${here}.action`, mayRestartAll ? ['Restart', 'RestartAllContainers'] : ['Restart']),
    );
    const codes = part(rule, 'exitCodes');
    if (!has(rule, 'exitCodes')) out.push(causes.required(`${here}.exitCodes`, 'must be specified'));
    else out.push(...oneOf(codes.operator, `${here}.exitCodes.operator`, ['In', 'NotIn']));
    const count = Array.isArray(codes.values) ? codes.values.length : 0;
    if (count > MAX_EXIT_CODES) out.push(causes.tooMany(`${here}.exitCodes.values`, count, MAX_EXIT_CODES));
  }
  return out;
}

function commonErrors(
  container: JsonObject,
  pod: JsonObject,
  { volumes, claims }: Declared,
  at: string,
): StatusCause[] {
  const [name, image] = [text(container.name), text(container.image)];
  const out = name === '' ? [causes.required(`${at}.name`)] : each(`${at}.name`, name, dnsLabelErrors(name));
  if (image === '') out.push(causes.required(`${at}.image`));
  const policies = ['File', 'FallbackToLogsOnError'];
  return [
    ...out,
    ...oneOf(container.terminationMessagePolicy, `${at}.terminationMessagePolicy`, policies, false),
    ...containerPortErrors(container, at),
    ...environmentErrors(container, at),
    ...mountErrors(container, volumes, at),
    ...deviceErrors(container, volumes, at),
    ...oneOf(container.imagePullPolicy, `${at}.imagePullPolicy`, PULL_POLICIES),
    ...resourceErrors(part(container, 'resources'), `${at}.resources`),
    ...claimErrors(part(container, 'resources'), claims, `${at}.resources`),
    ...resizeErrors(container, pod, at),
    ...containerSecurityErrors(container, pod, at),
  ];
}

function mainErrors(pod: JsonObject, declared: Declared, path: string): StatusCause[] {
  const containers = parts(pod, 'containers');
  if (containers.length === 0) return [causes.required(path)];
  const at = (i: number) => `${path}[${i}]`;
  const names = new Set<string>();
  const own = containers.flatMap((container, i) => {
    const name = text(container.name);
    const out = commonErrors(container, pod, declared, at(i));
    if (names.has(name)) out.push(causes.duplicate(`${at(i)}.name`, name));
    names.add(name);
    return [...out, ...handlersErrors(container, pod, at(i)), ...restartErrors(container, at(i))];
  });
  return [...own, ...hostPortErrors(containers, at)];
}

function initErrors(pod: JsonObject, declared: Declared, path: string): StatusCause[] {
  const names = new Set(parts(pod, 'containers').map(({ name }) => text(name)));
  return parts(pod, 'initContainers').flatMap((container, i) => {
    const at = `${path}[${i}]`;
    const name = text(container.name);
    const out = [...commonErrors(container, pod, declared, at), ...restartErrors(container, at, true)];
    if (names.has(name)) out.push(causes.duplicate(`${at}.name`, name));
    else if (name !== '') names.add(name);
    out.push(...hostPortErrors([container], () => `${path}[0]`));
    if (container.restartPolicy === 'Always') return [...out, ...handlersErrors(container, pod, at)];
    const restarting = parts(container, 'resizePolicy').flatMap(({ restartPolicy }, j) => {
      if (restartPolicy !== 'RestartContainer') return [];
      const error = "must not be set to 'RestartContainer' for non-sidecar initContainers";
      return [causes.invalid(`${at}.resizePolicy[${j}].restartPolicy`, restartPolicy, error)];
    });
    const why = 'may not be set for init containers without restartPolicy=Always';
    return [
      ...out,
      ...LASTING_FIELDS.filter((key) => has(container, key)).map((key) => causes.forbidden(`${at}.${key}`, why)),
      ...restarting,
    ];
  });
}

const EPHEMERAL_FORBIDDEN = [
  ...['ports', 'resources', 'resizePolicy', 'restartPolicy', 'restartPolicyRules'],
  ...['livenessProbe', 'readinessProbe', 'startupProbe', 'lifecycle'],
];

function ephemeralErrors(pod: JsonObject, declared: Declared, path: string): StatusCause[] {
  const others = textsAt([...parts(pod, 'containers'), ...parts(pod, 'initContainers')], 'name');
  const names = new Set(others);
  return parts(pod, 'ephemeralContainers').flatMap((container, i) => {
    const at = `${path}[${i}]`;
    const [name, target] = [text(container.name), text(container.targetContainerName)];
    const out = [...commonErrors(container, pod, declared, at), ...imageSpaceErrors(container, at)];
    if (names.has(name)) out.push(causes.duplicate(`${at}.name`, name));
    names.add(name);
    if (target !== '' && !others.has(target)) out.push(causes.notFound(`${at}.targetContainerName`, target));
    const why = 'cannot be set for an Ephemeral Container';
    for (const key of EPHEMERAL_FORBIDDEN) {
      const value = container[key];
      const empty = key === 'resources' ? Object.keys(part(container, key)).length === 0 : value === undefined;
      if (!empty) out.push(causes.forbidden(`${at}.${key}`, why));
    }
    for (const [j, mount] of parts(container, 'volumeMounts').entries()) {
      for (const key of ['subPath', 'subPathExpr']) {
        if (text(mount[key]) !== '') out.push(causes.forbidden(`${at}.volumeMounts[${j}].${key}`, why));
      }
    }
    return out;
  });
}

/** A cause where the image of a container has spaces around it, which only templates may have. */
export function imageSpaceErrors(container: JsonObject, at: string): StatusCause[] {
  const image = text(container.image);
  if (image.trim() === image) return [];
  return [causes.invalid(`${at}.image`, image, 'must not have leading or trailing whitespace')];
}

/** Causes in all containers of a pod, whose spec is at a path; `volumes` are those that can be mounted. */
export function containerErrors(pod: JsonObject, volumes: Volumes, at: string): StatusCause[] {
  const declared = { volumes, claims: claimsOf(pod) };
  return [
    ...mainErrors(pod, declared, `${at}.containers`),
    ...initErrors(pod, declared, `${at}.initContainers`),
    ...ephemeralErrors(pod, declared, `${at}.ephemeralContainers`),
  ];
}
