/** How an existing object of the server is brought back to what the server wants. Users' additions stay. */
import { AUTOMANAGED } from '../../machinery/api/api-service.ts';
import { at, condition, list, mapOf, text, texts } from '../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import { parseBool } from '../../util/go-strings.ts';
import { pemCertificates } from '../../util/pem.ts';
import { policyRules } from '../policy/rbac-index.ts';
import { uncoveredRules } from '../registry/auth/escalation.ts';
import { AUTO_UPDATE_SPEC } from '../resources/controlled.ts';

/** `edit`: a client changed an object. `start`: the server started. `settings`: it started with other addresses or CAs. */
export type Cause = 'edit' | 'start' | 'settings';

/** Returns an equal object if nothing is to change. */
type Revision = (current: KubeObject, wanted: KubeObject, cause: Cause) => KubeObject;

const MANDATORY: readonly (string | undefined)[] = ['exempt', 'catch-all'];

const union = (own: JsonValue[], wanted: JsonValue[]): JsonValue[] => [
  ...own,
  ...wanted.filter((item) => !own.some((other) => deepEqual(item, other))),
];

function withMetadata(
  object: KubeObject,
  field: 'labels' | 'annotations',
  entries: Record<string, string> = {},
): KubeObject {
  return { ...object, metadata: { ...object.metadata, [field]: { ...object.metadata[field], ...entries } } };
}

export const isProtected = ({ metadata }: KubeObject): boolean =>
  metadata.annotations?.['rbac.authorization.kubernetes.io/autoupdate'] === 'false';

const withDefaultMetadata = (current: KubeObject, { metadata }: KubeObject): KubeObject => ({
  ...current,
  metadata: {
    ...current.metadata,
    labels: { ...metadata.labels, ...current.metadata.labels },
    annotations: { ...metadata.annotations, ...current.metadata.annotations },
  },
});

const role: Revision = (current, wanted) => {
  if (isProtected(current)) return current;
  const missing = uncoveredRules(policyRules(current.rules), policyRules(wanted.rules)) as unknown as JsonObject[];
  const selectorsOf = (one: KubeObject): JsonValue[] => list(at(one, 'aggregationRule', 'clusterRoleSelectors'));
  const { aggregationRule: _, ...rest } = withDefaultMetadata(current, wanted);
  const clusterRoleSelectors = union(selectorsOf(current), selectorsOf(wanted));
  return {
    ...rest,
    rules: [...list(current.rules), ...missing],
    ...(wanted.aggregationRule !== undefined && { aggregationRule: { clusterRoleSelectors } }),
  };
};

const binding: Revision = (current, wanted) =>
  isProtected(current)
    ? current
    : { ...withDefaultMetadata(current, wanted), subjects: union(list(current.subjects), list(wanted.subjects)) };

/** The shares of the exempt level are the administrator's to set. */
const flowControl: Revision = (current, wanted) => {
  const { name, generation, annotations } = current.metadata;
  const updates = MANDATORY.includes(name) || (parseBool(annotations?.[AUTO_UPDATE_SPEC] ?? '') ?? generation === 1);
  const annotated = withMetadata(current, 'annotations', { [AUTO_UPDATE_SPEC]: String(updates) });
  if (!updates) return annotated;
  const exempt = name === 'exempt' ? at(current, 'spec', 'exempt') : undefined;
  return { ...annotated, spec: { ...mapOf(wanted.spec), ...(exempt !== undefined && { exempt }) } };
};

function namesIn(json: string): string[] {
  try {
    return texts(JSON.parse(json) as JsonValue);
  } catch {
    return [];
  }
}

function combined(key: string, current: string, wanted: string): string {
  const isBundle = key.endsWith('ca-file');
  const read = isBundle ? pemCertificates : namesIn;
  const all = [...new Set([...read(current), ...read(wanted)])];
  if (all.length === new Set(read(wanted)).size) return wanted;
  return isBundle ? `${all.join('\n')}\n` : JSON.stringify(all);
}

/** A CA that leaves the settings leaves the ConfigMap, so that aggregated servers stop trusting it. */
const configMap: Revision = (current, wanted, cause) => {
  const [own, required] = [mapOf(current.data), mapOf(wanted.data)];
  if (required.since !== undefined)
    return /^\d{4}-\d\d-\d\d$/.test(text(own.since)) ? current : { ...current, data: { ...own, ...required } };
  if (cause === 'settings') return { ...current, data: required };
  const entries = Object.entries(required).map(([key, value]) => [key, combined(key, text(own[key]), text(value))]);
  return { ...current, data: Object.fromEntries(entries) };
};

/** Only a second family can be added to a stored range. */
const serviceCidr: Revision = (current, wanted) => {
  const [stored, configured] = [texts(at(current, 'spec', 'cidrs')), texts(at(wanted, 'spec', 'cidrs'))];
  if (stored.length === 1 && configured.length === 2 && stored[0] === configured[0])
    return { ...current, spec: wanted.spec };
  const ready = condition(at(current, 'status', 'conditions'), 'Ready')?.status ?? 'Unknown';
  return ready === 'Unknown' && deepEqual(stored, configured) ? { ...current, status: wanted.status } : current;
};

const replacing =
  (...fields: string[]): Revision =>
  (current, wanted) => ({
    ...withMetadata(current, 'labels', wanted.metadata.labels),
    ...Object.fromEntries(fields.map((field) => [field, wanted[field]])),
  });

export const revisions: Readonly<Record<string, Revision>> = {
  clusterroles: role,
  roles: role,
  clusterrolebindings: binding,
  rolebindings: binding,
  flowschemas: flowControl,
  prioritylevelconfigurations: flowControl,
  configmaps: configMap,
  servicecidrs: serviceCidr,
  endpoints: replacing('subsets'),
  endpointslices: replacing('addressType', 'endpoints', 'ports'),
  leases: (current, wanted) => withMetadata(current, 'annotations', wanted.metadata.annotations),
  apiservices: (current, wanted) =>
    ['onstart', 'true'].includes(current.metadata.labels?.[AUTOMANAGED] ?? '') && !deepEqual(current.spec, wanted.spec)
      ? { ...current, spec: wanted.spec, status: wanted.status }
      : current,
};
