// A node's access to CSINode subresources, to the claim for extended resources, and to the claim statuses of its pods.
const N = '/api/v1/namespaces/{ns}';
const merge = { 'content-type': 'application/merge-patch+json' };
const as = { user: 'system:node:n-{u}', groups: ['system:nodes'] };
const review = (name, resourceAttributes, more) => ({ name, path: '/apis/authorization.k8s.io/v1/subjectaccessreviews', body: { spec: { ...as, resourceAttributes } }, pick: ['status'], ...more });
const csiNode = (verb, subresource) => review(`${verb} csinodes/${subresource}`, { group: 'storage.k8s.io', resource: 'csinodes', name: 'n-{u}', verb, subresource });
const setStatus = (name, status, more) => ({ name, method: 'PATCH', path: `${N}/pods/p/status`, headers: merge, body: { status }, project: (body) => (body.kind === 'Status' ? body : body.kind), ...more });
const extendedResourceClaimStatus = { resourceClaimName: 'extended', requestMappings: [{ containerName: 'c', resourceName: 'example.com/gpu', requestName: 'r' }] };

export default {
  steps: [
    ...['get', 'list', 'patch'].flatMap((verb) => ['status', 'other'].map((subresource) => csiNode(verb, subresource))),
    ...['create', 'get', 'list', 'update'].map((verb) => review(`${verb} podcertificaterequests`, { group: 'certificates.k8s.io', resource: 'podcertificaterequests', namespace: '{ns}', verb })),
    { name: 'account', path: `${N}/serviceaccounts`, body: { metadata: { name: 'default' } }, compare: 'status' },
    { name: 'pod', path: `${N}/pods`, body: { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } }, compare: 'status' },
    setStatus('extended claim', { extendedResourceClaimStatus }),
    { name: 'bind', path: `${N}/pods/p/binding`, body: { metadata: { name: 'p' }, target: { name: 'n-{u}' } }, compare: 'status' },
    review('get the extended claim', { group: 'resource.k8s.io', resource: 'resourceclaims', namespace: '{ns}', name: 'extended', verb: 'get' }, { retryUntil: ({ body }) => body.status.allowed }),
    setStatus('allocatable claims', { nodeAllocatableResourceClaimStatuses: [{ resourceClaimName: 'a', containers: ['c'] }] }, { as }),
  ],
};
