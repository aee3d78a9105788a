/** NodeRestriction, for a node that RBAC allows everything. */
import { as, CORE, check, create, grant, NODES, PODS, patch, pod, remove, type Scenario, type Step } from './steps.ts';

const CLAIMS = `${CORE}/persistentvolumeclaims`;
const SLICES = '/apis/resource.k8s.io/v1/resourceslices';
const OWNER = { apiVersion: 'v1', kind: 'Node', name: 'n', uid: '{uid:n}', controller: true };

const byNode = (title: string, step: Step, pick?: Step['pick']): Step =>
  check(title, as('system:node:n', step, 'system:nodes'), pick);

const token = (name: string, audiences = ['a']): Step =>
  create(`${CORE}/serviceaccounts/default/token`, 'default', {
    spec: { audiences, boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid: `{uid:${name}}` } },
  });

const DANGLING = [
  { name: 'a', csi: { driver: 'none' } },
  { name: 'b', persistentVolumeClaim: { claimName: 'none' } },
  { name: 'c', persistentVolumeClaim: { claimName: 'unbound' } },
];
const PROJECTED = { name: 'd', projected: { sources: [{ serviceAccountToken: { audience: 'b', path: 't' } }] } };

export const nodes: Scenario = {
  steps: [
    ...grant('system:node:n', ['*'], ['*']),
    ...grant('system:node:', ['*'], ['*']),
    check('a node without a name', as('system:node:', create(NODES, 'n'), 'system:nodes')),
    byNode('register with a config source', create(NODES, 'n', { spec: { configSource: {} } })),
    create(NODES, 'n'),
    create(CLAIMS, 'unbound', { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1' } } } }),
    create(SLICES, 's', {
      spec: { nodeName: 'other', driver: 'example.com', pool: { name: 'p', resourceSliceCount: 1 } },
    }),
    pod('own', { nodeName: 'n' }),
    pod('foreign', { nodeName: 'other' }),
    pod('dangling', { nodeName: 'n', volumes: [...DANGLING, PROJECTED] }),
    byNode('create an ordinary pod', pod('p', { nodeName: 'n' })),
    byNode(
      'a mirror pod with two owners',
      pod(
        'p',
        { nodeName: 'n' },
        { annotations: { 'kubernetes.io/config.mirror': '' }, ownerReferences: [OWNER, { ...OWNER, uid: 'other' }] },
      ),
    ),
    byNode('update a pod', patch(`${PODS}/own`, {})),
    byNode('resize a pod', patch(`${PODS}/own/resize`, {})),
    byNode(
      'name the claim of a pod',
      patch(`${PODS}/own/status`, { status: { extendedResourceClaimStatus: { resourceClaimName: 'a' } } }),
    ),
    byNode('update a volume claim', patch(`${CLAIMS}/unbound`, {})),
    // Upstream's message goes on with a diff of Go values.
    byNode(
      'bind a volume claim',
      patch(`${CLAIMS}/unbound/status`, { status: { phase: 'Bound' } }),
      ({ message }) => message?.split(': ')[1],
    ),
    byNode('delete the slice of another node', remove(`${SLICES}/s`)),
    byNode('a token for the pod of another node', token('foreign')),
    byNode('a token for two audiences', token('own', ['a', 'b'])),
    byNode('a token for an authorized audience', token('own')),
    byNode('the same, with volumes that lead nowhere', token('dangling')),
    byNode('the audience of a later volume', token('dangling', ['b'])),
  ],
};
