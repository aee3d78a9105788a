// Pod status updates: claim statuses, their health, users and addresses.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const project = (b) => b.details ?? { claims: b.status.resourceClaimStatuses, extended: b.status.extendedResourceClaimStatus };
const patch = (name, status, query = '?dryRun=All') => ({ name, method: 'PATCH', path: `${path}/p/status${query}`, headers: merge, body: { status }, project });
const ofContainer = (more) => ({ containerStatuses: [{ name: 'c', ...more }] });
const health = (...names) => ofContainer({ allocatedResourcesStatus: names.map((name) => ({ name })) });
const mapping = (resource) => ({ containerName: 'c', resourceName: `example.com/${resource}`, requestName: resource });
const body = pod('p', { resourceClaims: [{ name: 'a', resourceClaimTemplateName: 't' }], containers: [container({ resources: { limits: { 'example.com/one': '1', 'example.com/none': '0' }, claims: [{ name: 'a' }] } })] });
export default {
  steps: [
    account,
    { name: 'create', path, body, project },
    patch('set', { resourceClaimStatuses: [{ name: 'a', resourceClaimName: 'made' }], extendedResourceClaimStatus: { resourceClaimName: 'x', requestMappings: [mapping('one'), mapping('none')] } }, ''),
    patch('removed by a patch', { resourceClaimStatuses: null, extendedResourceClaimStatus: null }),
    patch('an empty list', { resourceClaimStatuses: [] }),
    { name: 'omitted by an update', method: 'PUT', path: `${path}/p/status?dryRun=All`, body, project },
    { name: 'an empty list in an update', method: 'PUT', path: `${path}/p/status?dryRun=All`, body: { ...body, status: { resourceClaimStatuses: [] } }, project },
    patch('health of the extended claim', health('claim:a', 'claim:x/one')),
    patch('health of other claims', health('claim:x/none', 'claim:x', 'claim:x/', 'claim:y/one')),
    patch('the largest uid', ofContainer({ user: { linux: { uid: 4294967295, gid: 0 } } })),
    patch('ids out of range', ofContainer({ user: { linux: { uid: 4294967296, gid: 2147483648, supplementalGroups: [2147483648] } } })),
    patch('an empty address', { podIPs: [{ ip: '' }] }),
    patch('an empty address first', { podIPs: [{ ip: '' }, { ip: '10.0.0.1' }], hostIPs: [{ ip: '10.0.0.2' }] }),
  ],
};
