// The target of a Binding, and evictions that a disruption budget refuses with 403.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const budgets = '/apis/policy/v1/namespaces/{ns}/poddisruptionbudgets';
const bind = (name, target) => ({ name, path: `${path}/p/binding?dryRun=All`, body: { apiVersion: 'v1', kind: 'Binding', metadata: { name: 'p' }, target } });
const disruptedPods = Object.fromEntries(Array.from({ length: 2001 }, (_, i) => [`p${i}`, '2026-01-01T00:00:00Z']));
export default {
  steps: [
    account,
    { name: 'pod', quiet: true, path, body: pod('p', {}, { labels: { a: 'b' } }) },
    bind('an invalid node name', { name: 'No Node' }),
    bind('a long invalid node name', { kind: 'Node', name: 'N'.repeat(254) }),
    bind('another kind', { kind: 'Pod', name: 'No Node' }),
    { name: 'running', quiet: true, method: 'PATCH', path: `${path}/p/status`, headers: merge, body: { status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } } },
    { name: 'budget', quiet: true, path: budgets, body: { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata: { name: 'b' }, spec: { minAvailable: 0, selector: { matchLabels: { a: 'b' } } } } },
    { name: 'too many evictions', compare: 'status', method: 'PATCH', path: `${budgets}/b/status`, headers: merge, body: { status: { observedGeneration: 1, disruptionsAllowed: 1, disruptedPods } } },
    { name: 'evict', path: `${path}/p/eviction`, body: { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'p' } } },
  ],
};
