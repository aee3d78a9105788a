// Update strategies that carry unused or disabled parts, and the immutable fields of StatefulSets and Jobs.
const apps = (resource) => `/apis/apps/v1/namespaces/{ns}/${resource}`;
const [daemons, deployments, sets] = ['daemonsets', 'deployments', 'statefulsets'].map(apps);
const jobs = '/apis/batch/v1/namespaces/{ns}/jobs';
const merge = { 'content-type': 'application/merge-patch+json' };
const apply = { 'content-type': 'application/apply-patch+yaml' };
const labels = { a: 'b' };
const containers = [{ name: 'c', image: 'i' }];
const workload = (name, spec) => ({ metadata: { name }, spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } }, ...spec } });
const project = ({ message, metadata, spec }) =>
  message ?? { generation: metadata.generation, strategy: spec.updateStrategy ?? spec.strategy, owned: metadata.managedFields.map(({ fieldsV1 }) => fieldsV1['f:spec']['f:updateStrategy']) };
const create = (name, path, spec, own = 'a') => ({ name, path, body: workload(own, spec), project });
const patch = (name, path, spec) => ({ name, method: 'PATCH', path: `${path}/a`, headers: merge, body: { spec }, project });
const onDelete = (rollingUpdate) => ({ updateStrategy: { type: 'OnDelete', rollingUpdate } });
const claim = (storage) => ({ metadata: { name: 'v' }, spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } } });

export default {
  steps: [
    create('DaemonSet with an empty rollingUpdate', daemons, onDelete({})),
    patch('the same again', daemons, onDelete({})),
    patch('now rolling', daemons, { updateStrategy: { type: 'RollingUpdate' } }),
    create('DaemonSet with one limit', daemons, onDelete({ maxSurge: 2 }), 'b'),
    { name: 'applied', method: 'PATCH', path: `${daemons}/c?fieldManager=m`, headers: apply, body: { apiVersion: 'apps/v1', kind: 'DaemonSet', ...workload('c', onDelete({})) }, project },
    create('DaemonSet of an unknown type', daemons, { updateStrategy: { type: 'Never', rollingUpdate: {} } }, 'd'),
    create('Deployment with an empty rollingUpdate', deployments, { strategy: { type: 'Recreate', rollingUpdate: {} } }),
    create('Deployment of an unknown type', deployments, { strategy: { type: 'Never', rollingUpdate: {} } }),
    create('StatefulSet with an empty rollingUpdate', sets, onDelete({})),
    create('StatefulSet with Recreate', sets, { updateStrategy: { type: 'Recreate' } }),
    create('StatefulSet', sets, { updateStrategy: { type: 'RollingUpdate', rollingUpdate: {} }, serviceName: 's', volumeClaimTemplates: [claim('1Gi')] }),
    patch('larger claims', sets, { volumeClaimTemplates: [claim('2Gi')] }),
    patch('no claims', sets, { volumeClaimTemplates: null }),
    patch('empty claims', sets, { volumeClaimTemplates: [] }),
    patch('its other immutable fields', sets, { serviceName: null, podManagementPolicy: 'Parallel', selector: { matchLabels: { a: 'c' } } }),
    { name: 'Job', path: jobs, body: { metadata: { name: 'a' }, spec: { template: { spec: { containers, restartPolicy: 'Never' } } } }, compare: 'status' },
    patch('without a generated label', jobs, { parallelism: -1, template: { metadata: { labels: { 'job-name': null } } } }),
  ],
};
