/** The selectors that reach an authorizer from the expression of a policy. */
import { CORE, check, create, rule, type Scenario, validating, WEBHOOK_URL } from './steps.ts';

const ASK = `authorizer.serviceAccount("a", "b").group("").resource("pods")
  .labelSelector(object.data.labels).fieldSelector(object.data.fields).check("list").reason()`;

const SELECTORS = [
  { labels: 'team=a', fields: '' },
  { labels: '!a,b notin (c,d)', fields: 'spec.nodeName!=n' },
  { labels: 'team=a,(', fields: 'a=b,c' },
];

export const authorizer: Scenario = {
  flags: ['--authorization-mode=Webhook', '--authorization-webhook-version=v1'],
  files: {
    'authorization-webhook-config-file': {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'mock', cluster: { server: WEBHOOK_URL.href, 'insecure-skip-tls-verify': true } }],
      contexts: [{ name: 'mock', context: { cluster: 'mock' } }],
      'current-context': 'mock',
    },
  },
  steps: [
    // The validation fails with an error that quotes the authorizer's reason.
    ...validating('reason', rule(['configmaps']), '{"": true}[variables.reason]', {
      variables: [{ name: 'reason', expression: ASK }],
    }),
    ...SELECTORS.map((data) =>
      check(`${data.labels} and ${data.fields}`, create(`${CORE}/configmaps`, 'c', { data }), ({ message }) =>
        JSON.parse(message.slice(message.indexOf('{', message.indexOf('no such key')))),
      ),
    ),
  ],
};
