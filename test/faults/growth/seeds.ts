/** Valid inputs of the kinds and forms that the transcripts lack. They name no fault: the search derives what to grow from them. */
import type { Schema } from '../../../src/machinery/api/schema.ts';
import type { Json } from './corpus.ts';
import { TOKEN_FILE } from './protocol.ts';

const FORMATS: Record<string, string> = {
  bsonobjectid: '507f1f77bcf86cd799439011',
  byte: 'YWJj',
  cidr: '10.0.0.0/8',
  creditcard: '4111-1111-1111-1111',
  date: '2026-01-01',
  'date-time': '2026-01-01T00:00:00.5Z',
  duration: '1h30m',
  email: 'a.b@example.com',
  hexcolor: '#ffffff',
  hostname: 'a-b.example.com',
  ipv4: '10.0.0.1',
  ipv6: 'fd00::1',
  isbn: '978-0321751041',
  'k8s-long-name': 'a-b.c',
  'k8s-short-name': 'a-b',
  mac: '01:02:03:04:05:06',
  rgbcolor: 'rgb(1, 2, 3)',
  ssn: '111-11-1111',
  uri: 'https://example.com/a?b=c',
  uuid: '123e4567-e89b-12d3-a456-426614174000',
};

const text = { type: 'string' };
const listOf = (items: object, more: object = {}): Json => ({ type: 'array', items, ...more });
const objectOf = (properties: object, more: object = {}): Json => ({ type: 'object', properties, ...more });
const entry = objectOf({ name: text, value: { ...text, default: 'a' } }, { required: ['name'] });
const keyed = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] };
const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

export const WIDGET_SCHEMA = objectOf({
  spec: objectOf({
    replicas: { type: 'integer' },
    color: { ...text, enum: ['red', 'green'] },
    word: { ...text, pattern: '^[a-z]+(-[a-z]+)*$' },
    atomic: listOf(entry),
    set: listOf(text, { 'x-kubernetes-list-type': 'set' }),
    objectSet: listOf({ ...entry, 'x-kubernetes-map-type': 'atomic' }, { 'x-kubernetes-list-type': 'set' }),
    keyed: listOf(entry, keyed),
    ruled: listOf({ ...entry, 'x-kubernetes-validations': [{ rule: 'has(self.value)' }] }, keyed),
    compared: listOf(entry, { ...keyed, maxItems: 1e5, 'x-kubernetes-validations': [{ rule: 'self == oldSelf' }] }),
    choices: listOf({ ...text, anyOf: [{ maxLength: 1 }, { minLength: 3 }] }),
    map: { type: 'object', additionalProperties: text },
    free: open,
    embedded: { ...open, 'x-kubernetes-embedded-resource': true },
    formats: objectOf(Object.fromEntries(Object.keys(FORMATS).map((format) => [format, { ...text, format }]))),
  }),
  status: objectOf({ replicas: { type: 'integer' }, selector: text, conditions: listOf(entry, keyed) }),
}) as Schema;

export const WIDGET: Json = {
  spec: { replicas: 1, word: 'a-b', formats: FORMATS },
  status: { replicas: 1, selector: 'a=b,c in (d)' },
};

const scale = {
  specReplicasPath: '.spec.replicas',
  statusReplicasPath: '.status.replicas',
  labelSelectorPath: '.status.selector',
};
const additionalPrinterColumns = [
  { name: 'A', type: 'string', jsonPath: '.spec.keyed[?(@.name=="a")].value' },
  { name: 'B', type: 'string', jsonPath: '.spec.free' },
  { name: 'C', type: 'date', jsonPath: '.spec.word' },
];
const version = {
  served: true,
  subresources: { status: {}, scale },
  additionalPrinterColumns,
  schema: { openAPIV3Schema: WIDGET_SCHEMA },
};

const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const writer = { name: 'writer' };

/** Objects that exist during every trial. */
export const FIXTURES: [path: string, object: Json][] = [
  ['/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } }],
  [
    `${RBAC}/clusterroles`,
    { metadata: writer, rules: [{ apiGroups: ['*'], resources: ['*'], verbs: ['get', 'create', 'update', 'patch'] }] },
  ],
  [
    `${RBAC}/clusterrolebindings`,
    { metadata: writer, roleRef: { kind: 'ClusterRole', ...writer }, subjects: [{ kind: 'Group', name: 'writers' }] },
  ],
  [
    '/apis/apiextensions.k8s.io/v1/customresourcedefinitions',
    {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: 'widgets.growth.test' },
      spec: {
        group: 'growth.test',
        scope: 'Namespaced',
        names: { plural: 'widgets', kind: 'Widget' },
        versions: [{ name: 'v1', storage: true, ...version }],
      },
    },
  ],
];

export const CLUSTER_SEEDS: Json[] = [
  {
    spec: {
      ttl: '1h30m',
      limits: { storage: '100Mi', policySize: '1.5Mi' },
      egress: { allow: ['*.example.com:443', '10.0.0.0/8', '[fd00::/8]:443'] },
    },
  },
];

const connection = { server: 'https://hooks.example.com/a', authorization: 'Bearer a' };
const toleration = { key: 'a', operator: 'Equal', value: 'b', effect: 'NoSchedule' };
const rule = { users: ['a'], userGroups: ['a'], verbs: ['get'], namespaces: ['a'], omitStages: ['Panic'] };
const auditPolicy = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  rules: [
    { level: 'None', ...rule, resources: [{ group: 'a.io', resources: ['pods/log'], resourceNames: ['a'] }] },
    { level: 'None', nonResourceURLs: ['/a/*'] },
    { level: 'RequestResponse' },
  ],
};
const webhook = {
  timeout: '3s',
  authorizedTTL: '5m0s',
  subjectAccessReviewVersion: 'v1',
  matchConditionSubjectAccessReviewVersion: 'v1',
  failurePolicy: 'NoOpinion',
  matchConditions: [{ expression: "request.user == 'a'" }],
  connection,
};
const issuer = {
  issuer: {
    url: 'https://id.example.com/a',
    audiences: ['a'],
    audienceMatchPolicy: 'MatchAny',
    certificateAuthority: '',
  },
  claimValidationRules: [{ claim: 'a', requiredValue: 'b' }],
  claimMappings: {
    username: { expression: 'claims.sub' },
    extra: [{ key: 'example.com/a', valueExpression: 'claims.a' }],
  },
  userValidationRules: [{ expression: "user.username != 'a'", message: 'a' }],
};
const abacRule = { apiVersion: 'abac.authorization.kubernetes.io/v1beta1', kind: 'Policy', spec: { user: 'a' } };

export const AUDITED: Json = { auditPolicy: JSON.stringify(auditPolicy) };

export const SETTINGS_SEEDS: Json[] = [
  { staticTokens: `${TOKEN_FILE}\na,b,3,"c,d"\n` },
  AUDITED,
  { auditWebhook: { connection } },
  { serviceRoutes: { 'default/a:443': 'example.com:443' }, externalHostname: 'a.example.com:443' },
  { authentication: { jwt: [issuer], anonymous: { enabled: true, conditions: [{ path: '/a' }] } } },
  { authentication: { tokenWebhook: { version: 'v1', connection } } },
  {
    authorization: {
      authorizers: [
        { type: 'Webhook', name: 'a', webhook },
        { type: 'RBAC', name: 'rbac' },
      ],
    },
  },
  { authorization: { abacPolicy: `${JSON.stringify(abacRule)}\n` } },
  { clientCA: '-----BEGIN CERTIFICATE-----\nYWJj\n-----END CERTIFICATE-----\n' },
  {
    admissionPlugins: { enable: ['PodNodeSelector', 'PodTolerationRestriction'], disable: ['Priority'] },
    admission: {
      EventRateLimit: { limits: [{ type: 'Server', qps: 1, burst: 1 }] },
      PodNodeSelector: { clusterDefaultNodeSelector: 'a=b,c=d' },
      PodSecurity: { defaults: { warn: 'baseline', 'warn-version': 'v1.30' }, exemptions: { usernames: ['a'] } },
      PodTolerationRestriction: { default: [toleration], whitelist: [toleration] },
      ResourceQuota: { limitedResources: [{ resource: 'pods', matchContains: ['a'] }] },
    },
  },
];

/** By `apiVersion kind`. */
export const OBJECT_SEEDS: Record<string, Json[]> = {
  'admissionregistration.k8s.io/v1 ValidatingAdmissionPolicyBinding': [
    { spec: { policyName: 'a', validationActions: ['Deny'] } },
  ],
  'batch/v1 CronJob': [
    {
      spec: {
        schedule: '@every 1h30m',
        jobTemplate: {
          spec: { template: { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } } },
        },
      },
    },
  ],
  'storage.k8s.io/v1 VolumeAttributesClass': [{ driverName: 'a.io', parameters: { a: 'b' } }],
};
