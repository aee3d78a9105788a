/** Requests in a namespace that is terminating, and then gone. */
import {
  check,
  create,
  dryRun,
  get,
  NAMESPACES,
  namespace,
  patch,
  pod,
  remove,
  rule,
  type Scenario,
  type Step,
  validating,
} from './steps.ts';
import { webhook } from './webhook.ts';

const HERE = `${NAMESPACES}/a`;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/a/leases';
const SELECTED = { namespaceSelector: { matchLabels: { protected: 'yes' } } };
const target = { target: { name: 'n' } };

const requests = (phase: string): Step[] =>
  Object.entries<Step>({
    token: create(`${HERE}/serviceaccounts/default/token`, 'default'),
    'token of a missing account': create(`${HERE}/serviceaccounts/none/token`, 'none'),
    eviction: create(`${HERE}/pods/p/eviction`, 'p'),
    binding: create(`${HERE}/pods/p/binding`, 'p', target),
    'binding, dry run': dryRun(create(`${HERE}/pods/p/binding`, 'p', target)),
    'binding of a missing pod': create(`${HERE}/pods/none/binding`, 'none', target),
    bindings: create(`${HERE}/bindings`, 'p', target),
    'create by update': { ...create(`${LEASES}/l`, 'l'), method: 'PUT' },
    'access review': create('/apis/authorization.k8s.io/v1/namespaces/a/localsubjectaccessreviews', '', {
      spec: { user: 'u', resourceAttributes: { namespace: 'a' } },
    }),
    patch: patch(`${HERE}/configmaps/c`, { data: { phase } }),
    'patch, dry run': dryRun(patch(`${HERE}/configmaps/c`, { data: { a: '' } })),
    'empty patch': patch(`${HERE}/configmaps/c`, {}),
    'patch of a missing object': patch(`${HERE}/configmaps/none`, {}),
    update: { ...create(`${HERE}/configmaps/c`, 'c', { data: { [phase]: '' } }), method: 'PUT' },
    status: patch(`${HERE}/pods/p/status`, { status: { message: phase } }),
    'last finalizer': patch(`${HERE}/configmaps/${phase}`, { metadata: { finalizers: null } }),
    delete: dryRun(remove(`${HERE}/configmaps/c`)),
    'delete under a webhook': remove(`${HERE}/pods/p`),
    'delete under a policy': remove(`${HERE}/serviceaccounts/default`),
  }).map(([title, step]) => check(`${phase}: ${title}`, step));

export const namespaces: Scenario = {
  steps: [
    ...namespace('a', { labels: { protected: 'yes' } }),
    pod('p', {}, {}, 'a'),
    create(`${HERE}/configmaps`, 'c'),
    ...['terminating', 'gone'].flatMap((name) => [
      create(`${HERE}/configmaps`, name, {}, { finalizers: ['example.com/keep'] }),
      remove(`${HERE}/configmaps/${name}`),
    ]),
    webhook('validating', 'pods', [rule(['pods'], ['DELETE'])], SELECTED),
    ...validating('accounts', rule(['serviceaccounts'], ['DELETE']), 'false', {}, { matchResources: SELECTED }),
    remove(HERE),
    ...requests('terminating'),
    { ...create(`${HERE}/finalize`, 'a'), method: 'PUT' },
    check('the namespace is gone', get(HERE)),
    ...requests('gone'),
  ],
};
