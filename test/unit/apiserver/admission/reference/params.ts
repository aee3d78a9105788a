/** How policies read their params. */
import {
  check,
  create,
  custom,
  DEFINITIONS,
  definition,
  NODES,
  patch,
  rule,
  type Scenario,
  type Step,
  schemaWith,
  settled,
  validating,
} from './steps.ts';
import { CLIENT_CONFIG } from './webhook.ts';

const WEBHOOK = {
  conversion: { strategy: 'Webhook', webhook: { clientConfig: CLIENT_CONFIG, conversionReviewVersions: ['v1'] } },
};

/** Creates a node, under a policy of its own. */
const under = (
  name: string,
  apiVersion: string,
  kind: string,
  expression: string,
  paramRef: object = { name: 'p' },
): Step[] => [
  ...validating(
    name,
    rule(['nodes'], ['CREATE'], { resourceNames: [name] }),
    expression,
    { paramKind: { apiVersion, kind } },
    { paramRef: { ...paramRef, parameterNotFoundAction: 'Allow' } },
  ),
  check(name, create(NODES, name)),
];

const addDefault = (plural: string): Step =>
  patch(
    `${DEFINITIONS}/${plural}.example.com`,
    [{ op: 'add', path: '/spec/versions/0/schema', value: schemaWith({ closed: { type: 'boolean', default: true } }) }],
    'json',
  );

export const params: Scenario = {
  steps: [
    definition('Plain', [{}, { schema: { openAPIV3Schema: { type: 'object' } } }]),
    definition('Hook', [{}, {}], WEBHOOK),
    definition('Broken', [{}, {}], WEBHOOK),
    custom('Plain', 'v1', 'p', { open: true }),
    custom('Hook', 'v1', 'p'),
    custom('Broken', 'v1', 'p', { broken: true }),
    addDefault('plains'),
    // kube-apiserver looks for new kinds every 30 s.
    settled(addDefault('hooks'), 31_000),
    ...under('later-default', 'example.com/v1', 'Plain', '!has(params.closed)'),
    ...under('later-default-by-selector', 'example.com/v1', 'Plain', '!has(params.closed)', { selector: {} }),
    ...under('pruned', 'example.com/v2', 'Plain', 'has(params.open)'),
    ...under('converted', 'example.com/v2', 'Hook', '!has(params.converted) || !has(params.closed)'),
    ...under('not-converted', 'example.com/v1', 'Hook', '!has(params.converted)'),
    ...under('failed-conversion', 'example.com/v2', 'Broken', 'true'),
    ...under('unknown-kind', 'example.com/v1', 'Unknown', 'true'),
    ...under('needless-namespace', 'example.com/v1', 'Plain', 'true', { name: 'p', namespace: 'default' }),
    ...under('missing-namespace', 'v1', 'ConfigMap', 'true'),
  ],
};
