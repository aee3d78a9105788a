// `latest`, and a version that the server does not know, both mean the server's own release.
const namespace = '/api/v1/namespaces/{ns}';
const pod = (name) => ({ metadata: { name: 'p' }, spec: { securityContext: { sysctls: [{ name, value: '1' }] }, containers: [{ name: 'c', image: 'i' }] } });
const sysctls = ['net.ipv4.tcp_rmem', 'net.ipv4.tcp_slow_start_after_idle', 'net.ipv4.tcp_notsent_lowat'];
const create = (name) => ({ path: `${namespace}/pods?dryRun=All`, body: pod(name), project: (b) => (b.code ? b.message : 'admitted') });
export default {
  namespaceLabels: { 'pod-security.kubernetes.io/enforce': 'baseline' },
  steps: [
    { name: 'account', path: `${namespace}/serviceaccounts`, body: { metadata: { name: 'default' } }, compare: 'status' },
    ...['latest', 'v1.36', 'v1.37', 'v1.99'].flatMap((version) => [
      { name: version, method: 'PATCH', path: namespace, headers: { 'content-type': 'application/merge-patch+json' }, body: { metadata: { labels: { 'pod-security.kubernetes.io/enforce-version': version } } }, compare: 'status' },
      { name: 'in force', quiet: true, ...create('kernel.msgmax'), retryUntil: (a) => a.body.includes(`baseline:${version}`) },
      ...sysctls.map((name) => ({ name: `${version} ${name}`, ...create(name) })),
    ]),
  ],
};
