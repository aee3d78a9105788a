/**
 * The fields of an HTTPRoute that the edge knows. A user's CRD may lack validation and defaults, or have newer fields, so
 * nothing that is stored is taken on trust.
 */
import * as v from 'valibot';
import { isObject, type JsonValue } from '../../../machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';

const integer = (min: number, max: number) => v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
const listOf = <T extends v.GenericSchema>(item: T, max: number) =>
  v.optional(v.pipe(v.array(item), v.maxLength(max)), []);
const textOf = (pattern: RegExp, max: number) => v.pipe(v.string(), v.maxLength(max), v.regex(pattern));

const port = integer(1, 65_535);
const namespace = textOf(/^[a-z0-9][a-z0-9-]*$/, 63);
const name = v.pipe(v.string(), v.minLength(1), v.maxLength(253));
const token = textOf(/^[\w!#$%&'*+.^`|~-]+$/, 256);
/** It becomes part of a URL, which reads some names as addresses. */
const preciseHostname = v.pipe(
  textOf(/^[a-z0-9][a-z0-9.-]*$/, 253),
  v.check((host) => URL.parse(`https://${host}`)?.hostname === host),
);
const duration = textOf(/^(?:\d{1,5}(?:h|ms|m|s)){1,4}$/, 28);
const matchType = v.optional(v.picklist(['Exact', 'RegularExpression']), 'Exact');

export const hostname = textOf(/^(?:\*\.)?[a-z0-9][a-z0-9.-]*$/, 253);

export const parentRef = v.strictObject({
  group: v.optional(v.string(), GATEWAY_GROUP),
  kind: v.optional(v.string(), 'Gateway'),
  namespace: v.optional(namespace),
  name,
  sectionName: v.optional(name),
  port: v.optional(port),
});

export const pathMatch = v.strictObject({
  type: v.optional(v.picklist(['Exact', 'PathPrefix', 'RegularExpression']), 'PathPrefix'),
  value: v.optional(v.pipe(v.string(), v.maxLength(1_024)), '/'),
});

export const valueMatch = v.strictObject({
  type: matchType,
  name: token,
  value: v.pipe(v.string(), v.maxLength(4_096)),
});

export const method = textOf(/^[A-Z]+$/, 16);

/** Its parts are read one by one, so that a fault in one leaves the others. */
export const match = v.strictObject({
  path: v.optional(v.unknown()),
  method: v.optional(v.unknown()),
  headers: listOf(v.unknown(), 16),
  queryParams: listOf(v.unknown(), 16),
});

const headers = listOf(v.strictObject({ name: token, value: textOf(/^[\t\x20-\x7e]*$/, 4_096) }), 16);
const headerChanges = v.strictObject({ set: headers, add: headers, remove: listOf(token, 16) });

const pathValue = textOf(/^[^?#]*$/, 1_024);
const pathChange = v.variant('type', [
  v.strictObject({ type: v.literal('ReplaceFullPath'), replaceFullPath: pathValue }),
  v.strictObject({ type: v.literal('ReplacePrefixMatch'), replacePrefixMatch: pathValue }),
]);
const rewrite = { hostname: v.optional(preciseHostname), path: v.optional(pathChange) };

export const filter = v.variant('type', [
  v.strictObject({ type: v.literal('RequestHeaderModifier'), requestHeaderModifier: headerChanges }),
  v.strictObject({ type: v.literal('ResponseHeaderModifier'), responseHeaderModifier: headerChanges }),
  v.strictObject({ type: v.literal('URLRewrite'), urlRewrite: v.strictObject(rewrite) }),
  v.strictObject({ type: v.literal('RequestMirror'), requestMirror: v.unknown() }),
  v.strictObject({
    type: v.literal('RequestRedirect'),
    requestRedirect: v.strictObject({
      ...rewrite,
      scheme: v.optional(v.picklist(['http', 'https'])),
      port: v.optional(port),
      statusCode: v.optional(v.picklist([301, 302, 303, 307, 308]), 302),
    }),
  }),
  v.strictObject({
    type: v.literal('CORS'),
    cors: v.strictObject({
      allowOrigins: listOf(textOf(/^(?:\*|https?:\/\/(?:\*|(?:\*\.)?[a-z0-9.-]+)(?::\d{1,5})?)$/i, 253), 64),
      allowMethods: listOf(token, 9),
      allowHeaders: listOf(token, 64),
      exposeHeaders: listOf(token, 64),
      allowCredentials: v.optional(v.boolean(), false),
      maxAge: v.optional(integer(1, 2 ** 31), 5),
    }),
  }),
]);

export const backendRef = v.strictObject({
  group: v.optional(v.string(), ''),
  kind: v.optional(v.string(), 'Service'),
  namespace: v.optional(namespace),
  name,
  port: v.optional(port),
  weight: v.optional(integer(0, 1_000_000), 1),
  filters: listOf(v.unknown(), 16),
});

export const rule = v.strictObject({
  name: v.optional(name),
  matches: listOf(v.unknown(), 64),
  filters: listOf(v.unknown(), 16),
  backendRefs: listOf(backendRef, 16),
  timeouts: v.optional(v.strictObject({ request: v.optional(duration), backendRequest: v.optional(duration) })),
  retry: v.optional(v.unknown()),
  sessionPersistence: v.optional(v.unknown()),
});

export const routeSpec = v.strictObject({
  parentRefs: listOf(parentRef, 32),
  hostnames: listOf(hostname, 16),
  rules: listOf(v.unknown(), 16),
  useDefaultGateways: v.optional(v.unknown()),
});

const isLabels = (value: unknown): boolean =>
  isObject(value as JsonValue) && Object.values(value as object).every((one) => typeof one === 'string');

const requirement = v.strictObject({
  key: v.string(),
  operator: v.picklist(['In', 'NotIn', 'Exists', 'DoesNotExist']),
  values: v.optional(v.array(v.string())),
});

export const selector = v.strictObject({
  matchLabels: v.optional(v.custom(isLabels)),
  matchExpressions: v.optional(v.array(requirement)),
});

export const listener = v.strictObject({
  name,
  hostname: v.optional(hostname),
  port,
  protocol: v.string(),
  tls: v.optional(
    v.strictObject({
      mode: v.optional(v.literal('Terminate')),
      certificateRefs: listOf(v.unknown(), 64),
      options: v.optional(v.unknown()),
    }),
  ),
  allowedRoutes: v.optional(
    v.strictObject({
      kinds: listOf(v.unknown(), 8),
      namespaces: v.optional(
        v.strictObject({
          from: v.optional(v.picklist(['All', 'Selector', 'Same'])),
          selector: v.optional(selector),
        }),
      ),
    }),
  ),
});

export const gatewaySpec = v.strictObject({
  gatewayClassName: v.string(),
  listeners: listOf(v.unknown(), 64),
  addresses: listOf(v.unknown(), 16),
  infrastructure: v.optional(v.unknown()),
  tls: v.optional(v.unknown()),
  allowedListeners: v.optional(v.unknown()),
  defaultScope: v.optional(v.unknown()),
});

/** For a name that a user has chosen. */
export const quoted = (text: string): string => JSON.stringify(text.slice(0, 253));

/** Undefined if the value is invalid, which `faults` then explains. It never shows a value, which may be a secret. */
export function read<T extends v.GenericSchema>(
  schema: T,
  value: unknown,
  path: string,
  faults: string[],
): v.InferOutput<T> | undefined {
  const { success, output, issues } = v.safeParse(schema, value, { abortEarly: true });
  if (success) return output;
  const field = quoted([path, v.getDotPath(issues[0])].filter(Boolean).join('.'));
  faults.push(issues[0].expected === 'never' ? `has the unknown field ${field}` : `has no valid value for ${field}`);
  return undefined;
}
