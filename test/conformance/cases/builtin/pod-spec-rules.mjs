// Pod spec rules that depend on the stored object, and the shape of a pod spec in error messages.
const path = '/api/v1/namespaces/{ns}/pods';
const merge = { 'content-type': 'application/merge-patch+json' };
const account = { name: 'service account', quiet: true, path: '/api/v1/namespaces/{ns}/serviceaccounts', body: { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'default' } } };
const container = (more, name = 'c') => ({ name, image: 'i:1', ...more });
const pod = (name, spec, metadata) => ({ apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec: { automountServiceAccountToken: false, containers: [container()], ...spec } });
const templates = '/api/v1/namespaces/{ns}/podtemplates';
const jobs = '/apis/batch/v1/namespaces/{ns}/jobs';
const project = (b) => b.details ?? b.kind;
const create = (name, spec) => ({ name, path: `${path}?dryRun=All`, body: pod('p', spec), project });
const template = (name, spec) => ({ name: `template ${name}`, path: templates, body: { apiVersion: 'v1', kind: 'PodTemplate', metadata: { name }, template: { spec: pod('', spec).spec } }, project });
const patch = (name, at, body) => ({ name, method: 'PATCH', path: `${at}?dryRun=All`, headers: merge, body, project });
const admin = (allowPrivilegeEscalation, name) => container({ securityContext: { allowPrivilegeEscalation, capabilities: { add: ['CAP_SYS_ADMIN'] } } }, name);
const gates = (...names) => ({ spec: { schedulingGates: names.map((name) => ({ name })) } });
const token = { name: 't', projected: { sources: [{ serviceAccountToken: { path: 't' } }, { configMap: { name: 'm', items: [{ key: 'k', path: 'k' }] } }] } };
export default {
  steps: [
    account,
    create('shared processes', { hostPID: true, shareProcessNamespace: true, securityContext: { runAsUser: -1, sysctls: [{ name: '' }] }, dnsConfig: { options: [{}] } }),
    create('Windows with host namespaces', { os: { name: 'windows' }, hostIPC: true, shareProcessNamespace: false, hostUsers: true, securityContext: { runAsUser: 1, seLinuxOptions: {} }, containers: [container({ securityContext: { runAsUser: 1 } })] }),
    create('an image volume without a reference', { volumes: [{ name: 'v', image: {} }] }),
    template('no-reference', { volumes: [{ name: 'v', image: {} }] }),
    template('reference', { volumes: [{ name: 'v', image: { reference: 'r:1' } }] }),
    patch('the reference is removed', `${templates}/reference`, { template: { spec: { volumes: [{ name: 'v', image: {} }] } } }),
    template('admin-refused', { containers: [admin(false)] }),
    template('admin-unset', { containers: [admin()] }),
    template('admin-allowed', { containers: [admin(true)] }),
    ...['admin-unset', 'admin-allowed', 'reference'].map((name) => patch(`no escalation in ${name}`, `${templates}/${name}`, { template: { spec: { containers: [admin(false)] } } })),
    { name: 'create', path, body: pod('p', { hostNetwork: true, containers: [admin()], volumes: [token, { name: 'e' }], serviceAccountName: 'default', ...gates('a').spec }), project },
    patch('an ephemeral container without escalation', `${path}/p/ephemeralcontainers`, { spec: { ephemeralContainers: [admin(false, 'e')] } }),
    patch('a new gate twice', `${path}/p`, gates('a', 'b', 'b')),
    patch('an old gate twice', `${path}/p`, gates('a', 'a')),
    patch('host namespaces change', `${path}/p`, { spec: { hostNetwork: null, hostPID: true, hostUsers: true, setHostnameAsFQDN: true } }),
    patch('the account changes', `${path}/p`, { spec: { serviceAccountName: 'other' } }),
    patch('a volume is removed', `${path}/p`, { spec: { volumes: [{ name: 'e' }] } }),
    { name: 'job', path: jobs, body: { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'j' }, spec: { manualSelector: true, selector: { matchLabels: { a: 'b' } }, template: { metadata: { labels: { a: 'b' } }, spec: pod('', { restartPolicy: 'Never' }).spec } } }, project },
    patch("a job's template changes", `${jobs}/j`, { spec: { template: { spec: { hostIPC: true, serviceAccount: 's', volumes: [token], containers: [container({ volumeMounts: [{ name: 't', mountPath: '/t' }], livenessProbe: { httpGet: { port: 1 } }, readinessProbe: { grpc: { port: 1 } } })] } } } }),
  ],
};
