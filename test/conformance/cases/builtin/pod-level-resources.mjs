// Defaults of a pod's own resources, and its QoS class, on create, update and resize.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const project = (b) => b.details ?? { resources: b.spec.resources, qos: b.status.qosClass, generation: b.metadata.generation };
const create = (name, spec) => ({ name, path: `${path}?dryRun=All`, body: pod('p', spec), project });
const make = (name, spec) => ({ name: `create ${name}`, path, body: pod(name, spec), project });
const patch = (name, at, spec) => ({ name, method: 'PATCH', path: `${path}/${at}?dryRun=All`, headers: merge, body: { spec }, project });
const limited = (limits, name, more) => container({ resources: { limits }, ...more }, name);
const one = { cpu: '1', memory: '1Gi' };
const claimed = (cpu, ...names) => [container({ resources: { requests: { cpu }, claims: names.map((name) => ({ name })) } })];
const resourceClaims = ['a', 'b'].map((name) => ({ name, resourceClaimName: name }));
export default {
  steps: [
    account,
    create('empty', { resources: {}, containers: [limited(one)] }),
    create('empty maps', { resources: { requests: {}, limits: {} }, containers: [limited({ cpu: '1' })] }),
    create('zero', { resources: { requests: { cpu: '0' } } }),
    create('only a request', { resources: { requests: { cpu: '1' } }, containers: [container({ resources: { requests: { memory: '1Gi' } } })] }),
    create('only limits', { resources: { limits: one } }),
    create('limits above the containers', { resources: { limits: { cpu: '4' } }, containers: [limited(one), limited(one, 'd')] }),
    create('every container has limits', { resources: { requests: { cpu: '2' } }, containers: [limited(one), limited(one, 'd')] }),
    create('a request above the limits', { resources: { requests: { cpu: '3' } }, containers: [limited(one)] }),
    create('one container has no limit', { resources: { requests: { cpu: '3' } }, containers: [limited(one), limited({ memory: '512Mi' }, 'd')] }),
    create('an init container has no limit', { resources: { requests: { cpu: '3' } }, containers: [limited(one)], initContainers: [container({}, 'i')] }),
    create('sidecars', { resources: { requests: { cpu: '1' } }, containers: [limited({ cpu: '100m', memory: '100Mi' })], initContainers: [limited({ cpu: '200m', memory: '1G' }, 's', { restartPolicy: 'Always' }), limited({ cpu: '500m', memory: '1Gi' }, 'i')] }),
    create('huge pages of a container', { resources: { requests: { cpu: '1' } }, containers: [limited({ ...one, 'hugepages-2Mi': '4Mi' })] }),
    create('huge pages requested', { resources: { requests: { cpu: '1', 'hugepages-2Mi': '8Mi' } }, containers: [limited({ ...one, 'hugepages-2Mi': '4Mi' })] }),
    create('an unsupported resource', { resources: { limits: { 'ephemeral-storage': '1Gi' } }, containers: [limited(one)] }),
    create('a request below the containers', { resources: { requests: { cpu: '500m' } }, containers: [limited(one)] }),
    { name: 'a class from the client', path: `${path}?dryRun=All`, body: { ...pod('p'), status: { qosClass: 'Guaranteed' } }, project },
    { name: 'managed fields', path: `${path}?dryRun=All&fieldManager=m`, body: pod('p', { resources: { limits: one } }), project: (b) => b.metadata.managedFields[0].fieldsV1['f:spec']['f:resources'] },
    make('whole', { resources: { limits: one } }),
    patch('an update omits them', 'whole', { resources: null }),
    patch('an update omits the requests', 'whole', { resources: { requests: null } }),
    patch('a resize omits them', 'whole/resize', { resources: null }),
    patch('a resize empties them', 'whole/resize', { resources: { requests: null, limits: null } }),
    patch('a resize omits the requests', 'whole/resize', { resources: { requests: null, limits: { cpu: '2' } } }),
    make('plain', { containers: [container({ resources: { requests: one, limits: { cpu: '2' } } })] }),
    patch('a resize adds a request', 'plain/resize', { resources: { requests: { cpu: '1500m' } } }),
    patch('a resize adds a limit', 'plain/resize', { resources: { limits: { memory: '2Gi' } } }),
    patch('a resize adds nothing', 'plain/resize', { resources: {} }),
    { name: 'debug', method: 'PATCH', path: `${path}/plain/ephemeralcontainers`, headers: merge, body: { spec: { ephemeralContainers: [container({}, 'e')] } }, project },
    patch('a resize beside an ephemeral container', 'plain/resize', { resources: { requests: { cpu: '1500m' } } }),
    make('claims', { resourceClaims, containers: claimed('1', 'a') }),
    patch('a resize keeps the claims', 'claims/resize', { containers: claimed('2', 'a') }),
    patch('a resize changes the claims', 'claims/resize', { containers: claimed('2', 'b') }),
    patch('a resize removes the claims', 'claims/resize', { containers: claimed('2') }),
    make('unclaimed', { resourceClaims, containers: claimed('1') }),
    patch('a resize adds a claim', 'unclaimed/resize', { containers: claimed('1', 'a') }),
  ],
};
