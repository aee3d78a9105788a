// An autoscaler's generation, and the parts of its spec and status that v1 keeps in annotations.
const [v1, v2] = ['v1', 'v2'].map((version) => `/apis/autoscaling/${version}/namespaces/{ns}/horizontalpodautoscalers`);
const merge = { 'content-type': 'application/merge-patch+json' };
const pick = ['metadata.generation', 'metadata.annotations', 'spec', 'status', 'message'];
const patch = (name, path, body) => ({ name, method: 'PATCH', path, headers: merge, body, pick });
const annotated = (key, value) => ({ annotations: { [`autoscaling.alpha.kubernetes.io/${key}`]: JSON.stringify(value) } });
const spec = { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' }, maxReplicas: 3 };
const conditions = (observedGeneration) => [{ type: 'AbleToScale', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z', observedGeneration }];
const memory = (targetAverageUtilization) => [{ type: 'Resource', resource: { name: 'memory', targetAverageUtilization } }];

export default {
  steps: [
    { name: 'create', path: v2, body: { metadata: { name: 'a', generation: 7 }, spec }, pick },
    { name: 'create drops the conditions of v1', path: v1, body: { metadata: { name: 'b', ...annotated('conditions', conditions(1)) }, spec }, pick },
    patch('a label', `${v2}/a`, { metadata: { labels: { a: 'b' } } }),
    patch('a label through v1', `${v1}/a`, { metadata: { labels: { a: 'c' } } }),
    patch('the spec', `${v2}/a`, { spec: { maxReplicas: 4 } }),
    patch('a metric through v1', `${v1}/a`, { metadata: annotated('metrics', memory(50)) }),
    patch('a condition', `${v2}/a/status`, { status: { conditions: conditions(2) } }),
    { name: 'read it through v1', path: `${v1}/a`, pick },
    patch('a negative generation', `${v2}/a/status`, { status: { conditions: conditions(-1) } }),
    patch('a negative generation through v1', `${v1}/a/status`, { metadata: annotated('conditions', conditions(-1)) }),
    patch('a condition through v1', `${v1}/a/status`, { metadata: annotated('conditions', conditions(3)) }),
    patch('an update keeps the conditions', `${v1}/a`, { metadata: annotated('conditions', []) }),
    patch('a status update keeps the metrics', `${v1}/a/status`, { metadata: annotated('metrics', memory(60)) }),
    { name: 'read it through v2', path: `${v2}/a`, pick },
    patch('negative bounds', `${v2}/a`, { spec: { minReplicas: -1, maxReplicas: -2 } }),
  ],
};
