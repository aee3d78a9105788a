/** Which requests policies and webhooks see, and what they see of them. */
import {
  CORE,
  check,
  create,
  custom,
  definition,
  dryRun,
  get,
  mutating,
  PODS,
  patch,
  pod,
  REGISTRATION,
  remove,
  rule,
  type Scenario,
  type Step,
  settled,
  validating,
} from './steps.ts';
import { patching, responding, webhook } from './webhook.ts';

const KINDS = ['mutating', 'validating'] as const;
const CONFIGURATIONS = KINDS.map((kind) => `${kind}webhookconfigurations`);
const LABEL = '[JSONPatch{op: "add", path: "/metadata/labels", value: {"in": object.apiVersion.split("/")[1]}}]';
const MAPS = `${CORE}/configmaps`;
const v1 = (name: string): object => ({ apiVersions: ['v1'], resourceNames: [name] });

const configurations: Step[] = [
  ...mutating('label', rule(CONFIGURATIONS), LABEL),
  webhook('validating', 'all', [rule(['*'], ['*'], { apiGroups: ['admissionregistration.k8s.io'] })]),
  ...CONFIGURATIONS.map((resource) =>
    check(
      `${resource} are mutated by policies, and skip webhooks`,
      create(`${REGISTRATION}/${resource}`, 'a'),
      (body) => body.metadata.labels,
    ),
  ),
  ...validating('all', rule(['*'], ['*'], { apiGroups: ['admissionregistration.k8s.io'] }), 'false'),
  ...CONFIGURATIONS.flatMap((resource) => [
    check(`create ${resource}`, create(`${REGISTRATION}/${resource}`, 'b')),
    check(`patch ${resource}`, patch(`${REGISTRATION}/${resource}/a`, { metadata: { labels: null } })),
    check(`delete ${resource}`, remove(`${REGISTRATION}/${resource}/a`)),
    check(`delete a collection of ${resource}`, remove(`${REGISTRATION}/${resource}?labelSelector=in`)),
  ]),
  check('mutating policies are exempt', remove(`${REGISTRATION}/mutatingadmissionpolicies/label`)),
  check('mutating bindings are exempt', remove(`${REGISTRATION}/mutatingadmissionpolicybindings/label`)),
  check('validating policies are exempt', dryRun(remove(`${REGISTRATION}/validatingadmissionpolicies/all`))),
  check('validating bindings are exempt', settled(remove(`${REGISTRATION}/validatingadmissionpolicybindings/all`))),
];

const versions: Step[] = [
  definition('Widget', [
    { served: false, storage: false },
    { storage: true, subresources: { status: {} } },
  ]),
  custom('Widget', 'v2', 'w'),
  ...validating('retired', rule(['widgets'], ['CREATE'], v1('denied')), 'object.apiVersion != "example.com/v1"'),
  check('a policy for a version that is not served', custom('Widget', 'v2', 'denied')),
  ...validating('condition', rule(['widgets'], ['CREATE'], v1('condition')), 'request.resource.version != "v1"', {
    matchConditions: [{ name: 'a', expression: 'request.resource.version == "v2" && request.kind.version == "v1"' }],
  }),
  check('match conditions see the requested resource', custom('Widget', 'v2', 'condition')),
  webhook('mutating', 'retired', [rule(['widgets', 'widgets/status'], ['*'], { apiVersions: ['v1'] })]),
  check('a webhook for a version that is not served', custom('Widget', 'v2', 'other')),
  check(
    'its patch',
    custom('Widget', 'v2', '', { metadata: { name: 'p', ...patching('/size', 2) } }),
    ({ apiVersion, size }) => [apiVersion, size],
  ),
  check(
    'a version without the subresource is not equivalent',
    patch('/apis/example.com/v2/widgets/w/status', { status: { a: 1 } }),
  ),
];

const selectors: Step[] = [
  pod('p'),
  webhook('validating', 'labels', [rule(['pods/exec'], ['CONNECT'])], {
    objectSelector: { matchExpressions: [{ key: 'a', operator: 'DoesNotExist' }] },
  }),
  check('no object selector matches a connection', get(`${PODS}/p/exec?command=a&stdout=true`)),
  ...validating('excluded', {}, 'false', {
    matchConstraints: {
      resourceRules: [rule(['pods/status'], ['UPDATE'])],
      excludeResourceRules: [rule(['pods/status/x'], ['UPDATE'])],
    },
  }),
  check('a rule with a longer subresource excludes nothing', patch(`${PODS}/p/status`, {})),
  ...validating('audit', rule(['secrets']), 'true', {
    auditAnnotations: [{ key: 'a', valueExpression: 'string(authorizer.path("/").check("get").allowed())' }],
  }),
  check('audit annotations cannot use the authorizer', create(`${CORE}/secrets`, 's')),
];

const MALFORMED: object[] = [
  { patch: [{ op: 'remove', path: '/data' }] },
  { patch: '!', patchType: 'JSONPatch' },
  { patch: btoa('[]'), patchType: '' },
  { patchType: 1 },
  { allowed: 'true' },
  { warnings: 'a' },
  { auditAnnotations: { a: 1 } },
  { status: { code: '200' } },
];

const responses: Step[] = [
  create(MAPS, 'old', {}, patching('/data', {})),
  webhook('mutating', 'maps', [rule(['configmaps'], ['CREATE', 'DELETE'])]),
  ...MALFORMED.map((response) =>
    check(`the response ${JSON.stringify(response)}`, dryRun(create(MAPS, 'a', {}, responding(response)))),
  ),
  check('a patch of a deletion', remove(`${MAPS}/old`)),
];

export const matching: Scenario = { steps: [...configurations, ...versions, ...selectors, ...responses] };
