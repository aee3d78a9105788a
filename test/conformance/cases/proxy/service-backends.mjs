// Which of Endpoints and EndpointSlices the Service proxy reads. No backend belongs to a pod, so nothing is dialled.
const core = '/api/v1/namespaces/{ns}', slices = '/apis/discovery.k8s.io/v1/namespaces/{ns}/endpointslices';
const service = (name) => ({ name: `service ${name}`, path: `${core}/services`, body: { metadata: { name }, spec: { ports: [{ name: 'web', port: 80 }] } }, compare: 'status' });
const targetRef = { kind: 'Pod', namespace: '{ns}', name: 'none' };
const slice = (name) => ({ name: `slice ${name}`, path: slices, body: { metadata: { name, labels: { 'kubernetes.io/service-name': name } }, addressType: 'IPv4', ports: [{ name: 'web', port: 8080 }], endpoints: [{ addresses: ['192.0.2.1'], targetRef }, { addresses: ['192.0.2.2'] }] }, compare: 'status' });
export default {
  steps: [
    service('old'), service('new'), slice('new'), slice('alone'),
    { name: 'endpoints', path: `${core}/endpoints`, body: { metadata: { name: 'old' }, subsets: [{ addresses: [{ ip: '192.0.2.1', targetRef }], ports: [{ name: 'web', port: 8080 }] }] }, compare: 'status' },
    ...['old', 'new', 'alone'].flatMap((name) => [name, `${name}:web`, `https:${name}:80`, `${name}:81`].map((id) => ({ name: id, path: `${core}/services/${id}/proxy/` }))),
  ],
};
