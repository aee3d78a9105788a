// What a quota charges for a pod whose containers are being resized.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const quotas = '/api/v1/namespaces/{ns}/resourcequotas';
const hard = { 'requests.cpu': '4', 'limits.cpu': '4' };
const cpu = (amount) => ({ requests: { cpu: amount }, limits: { cpu: amount } });
const sized = (...amounts) => amounts.map((amount, i) => container({ resources: cpu(amount) }, `c${i}`));
const resize = (name, ...amounts) => ({ name, method: 'PATCH', path: `${path}/p/resize?dryRun=All`, headers: merge, body: { spec: { containers: sized(...amounts) } }, project: (b) => b.message ?? b.kind });
export default {
  steps: [
    account,
    { name: 'pod', quiet: true, path, body: pod('p', { containers: sized('1', '3') }) },
    { name: 'status', compare: 'status', method: 'PATCH', path: `${path}/p/status`, headers: merge, body: { status: { containerStatuses: sized('1', '3').map(({ name, resources }) => ({ name, resources, allocatedResources: resources.requests })) } } },
    { name: 'quota', quiet: true, path: quotas, body: { apiVersion: 'v1', kind: 'ResourceQuota', metadata: { name: 'q' }, spec: { hard } } },
    { name: 'used up', compare: 'status', method: 'PATCH', path: `${quotas}/q/status`, headers: merge, body: { status: { hard, used: hard } } },
    resize('the containers trade', '3', '1'),
    resize('the total grows', '4', '1'),
  ],
};
