// Limits on text count bytes, not characters: each value is sent at its limit, and one two-byte character beyond it.
const project = (b) => b.details?.causes?.map((c) => `${c.field}: ${c.message}`) ?? b.kind;
const N = '/api/v1/namespaces/{ns}';
const R = '/apis/resource.k8s.io/v1';
const around = (name, bytes, stepOf) => [0, 2].map((more) => ({ name: `${name} of ${bytes + more} bytes`, project, ...stepOf('é'.repeat((bytes + more) / 2)) }));
const create = (resource, spec) => ({ path: `${R}/${resource}?dryRun=All`, body: { metadata: { name: 'x-{u}' }, spec } });
const status = (fields) => ({ method: 'PATCH', path: `${N}/pods/p/status?dryRun=All`, headers: { 'content-type': 'application/merge-patch+json' }, body: { status: { containerStatuses: [{ name: 'c', ...fields }] } } });
export default {
  steps: [
    { name: 'account', path: `${N}/serviceaccounts`, body: { metadata: { name: 'default' } }, compare: 'status' },
    { name: 'pod', path: `${N}/pods`, body: { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i', resources: { limits: { 'a.io/gpu': 1 } } }] } }, compare: 'status' },
    ...around('a health message', 1024, (message) => status({ allocatedResourcesStatus: [{ name: 'a.io/gpu', resources: [{ resourceID: 'a', health: 'Healthy', message }] }] })),
    ...around('a device attribute', 64, (string) => create('resourceslices', { driver: 'a.io', allNodes: true, pool: { name: 'p', resourceSliceCount: 1 }, devices: [{ name: 'd', attributes: { a: { string } } }] })),
    ...around('a parameter', 10_232, (a) => create('deviceclasses', { config: [{ opaque: { driver: 'a.io', parameters: { a } } }] })),
  ],
};
