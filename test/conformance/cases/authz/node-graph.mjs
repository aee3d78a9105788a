// Links that give a node no access: a claim's volumeName, the status of a claim without a template, and another node's objects.
const core = '/api/v1/namespaces/{ns}';
const node = { user: 'system:node:n-{u}', groups: ['system:nodes'] };
const review = (resource, name, more) => ({ name: `${resource} ${name} ${JSON.stringify(more ?? {})}`, path: '/apis/authorization.k8s.io/v1/subjectaccessreviews', body: { spec: { ...node, resourceAttributes: { verb: 'get', resource, name, namespace: '{ns}', ...more } } }, project: (b) => b.status });
const create = (path, name, spec) => ({ name: `create ${name}`, path, body: { metadata: { name }, spec }, compare: 'status' });
const accessModes = ['ReadWriteOnce'];
const claimRefs = { foreign: { namespace: 'other', name: 'foreign' }, unclaimed: undefined, nameless: { namespace: '{ns}' }, reserved: { namespace: '{ns}', name: 'reserved' }, second: { namespace: '{ns}', name: 'foreign' } };
const volumes = Object.keys(claimRefs);
const claims = ['foreign', 'unclaimed', 'nameless', 'reserved'];
const attachments = '/apis/storage.k8s.io/v1/volumeattachments';
const slices = '/apis/resource.k8s.io/v1/resourceslices';
const nodes = ['n-{u}', 'o-{u}'];
const dra = { group: 'resource.k8s.io' };
export default {
  steps: [
    ...volumes.map((name) => create('/api/v1/persistentvolumes', `${name}-{u}`, { capacity: { storage: '1Gi' }, accessModes, claimRef: claimRefs[name], csi: { driver: 'd', volumeHandle: 'h', nodeStageSecretRef: { namespace: 'other', name } } })),
    ...claims.map((name) => create(`${core}/persistentvolumeclaims`, name, { volumeName: name === 'reserved' ? undefined : `${name}-{u}`, storageClassName: '', accessModes, resources: { requests: { storage: '1Gi' } } })),
    ...nodes.flatMap((nodeName) => [create(attachments, nodeName, { attacher: 'd', nodeName, source: { persistentVolumeName: 'foreign-{u}' } }), create(slices, nodeName, { driver: 'd.example.com', nodeName, pool: { name: 'p', resourceSliceCount: 1 } })]),
    create(`${core}/serviceaccounts`, 'app'),
    create(`${core}/pods`, 'p', { nodeName: 'n-{u}', serviceAccountName: 'app', containers: [{ name: 'c', image: 'i' }], volumes: claims.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })), resourceClaims: [{ name: 'a', resourceClaimName: 'named' }, { name: 'b', resourceClaimTemplateName: 't' }] }),
    { name: 'claim statuses', method: 'PATCH', path: `${core}/pods/p/status`, headers: { 'content-type': 'application/merge-patch+json' }, body: { status: { resourceClaimStatuses: [{ name: 'a', resourceClaimName: 'foreign' }, { name: 'b', resourceClaimName: 'generated' }] } }, compare: 'status' },
    { ...review('resourceclaims', 'generated', dra), retryUntil: (answer) => answer.body.allowed },
    ...['named', 'foreign'].map((name) => review('resourceclaims', name, dra)),
    ...volumes.flatMap((name) => [review('secrets', name, { namespace: 'other' }), review('persistentvolumes', `${name}-{u}`, { namespace: '' })]),
    review('persistentvolumes', 'reserved-{u}'),
    review('persistentvolumes', 'reserved-{u}', { namespace: '', subresource: 'status' }),
    review('secrets', 'reserved', { namespace: '' }),
    ...nodes.flatMap((name) => ['', '{ns}'].flatMap((namespace) => [review('volumeattachments', name, { group: 'storage.k8s.io', namespace }), review('resourceslices', name, { ...dra, namespace })])),
    review('resourceslices', 'n-{u}', { ...dra, namespace: '', subresource: 'status' }),
    review('resourceslices', 'n-{u}', { ...dra, namespace: '', verb: 'proxy' }),
    ...['a=b\\,c,spec.nodeName=n-{u}', 'a=b\\,spec.nodeName=n-{u}', 'a,spec.nodeName=n-{u}'].map((rawSelector) => review('pods', '', { verb: 'list', fieldSelector: { rawSelector } })),
  ],
  cleanup: [...volumes.map((name) => `/api/v1/persistentvolumes/${name}-{u}`), ...nodes.flatMap((name) => [`${attachments}/${name}`, `${slices}/${name}`])].map((path) => ({ method: 'DELETE', path })),
};
