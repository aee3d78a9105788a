// Whether the API server deletes a Service's Endpoints with the Service.
const [services, endpoints] = ['services', 'endpoints'].map((resource) => `/api/v1/namespaces/{ns}/${resource}`);
const create = (name, finalizers) => [
  { name: `service ${name}`, quiet: true, path: services, body: { apiVersion: 'v1', kind: 'Service', metadata: { name, finalizers }, spec: { clusterIP: 'None' } } },
  { name: `endpoints ${name}`, quiet: true, path: endpoints, body: { apiVersion: 'v1', kind: 'Endpoints', metadata: { name } } },
  { name: `delete ${name}`, compare: 'status', method: 'DELETE', path: `${services}/${name}` },
];
export default {
  steps: [
    ...create('plain'),
    { name: 'after the deletion', compare: 'status', path: `${endpoints}/plain` },
    ...create('held', ['example.com/hold']),
    { name: 'release', compare: 'status', method: 'PATCH', path: `${services}/held`, headers: { 'content-type': 'application/merge-patch+json' }, body: { metadata: { finalizers: null } } },
    { name: 'after the last finalizer', compare: 'status', path: `${endpoints}/held` },
  ],
};
