/**
 * The resources of the comparison, in the order of their creation. Each has an object of every name, in both
 * namespaces. Objects of one name belong together: pod `a` runs on node `a` and mounts Secret `a`.
 */
import type { Resource, Subresource } from './generator.ts';

export const NAMESPACES: readonly string[] = ['a', 'b'];
/** A policy denies every write and connection to `locked`. */
export const NAMES: readonly string[] = ['a', 'b', 'locked'];
/** Exists only in the tests' network namespace. Proxies reject loopback addresses. */
export const BACKEND_ADDRESS = '198.18.0.1';
export const RBAC = 'rbac.authorization.k8s.io';

export const kubeletPort = (name: string): number => 7001 + NAMES.indexOf(name);
export const podPort = (name: string, namespace: string): number =>
  8011 + 10 * NAMESPACES.indexOf(namespace) + NAMES.indexOf(name);

const status: Subresource = {};
const scale: Subresource = { body: { apiVersion: 'autoscaling/v1', kind: 'Scale', spec: { replicas: 3 } } };
const proxy: Subresource = {
  methods: ['GET', 'GET', 'POST', 'DELETE'],
  suffixes: [
    '',
    '/',
    '/public',
    '/public/page/',
    '/admin',
    '/admin/page',
    '//admin',
    '/%61dmin',
    '/x%2Fy',
    '/x//y',
    '/x\\y',
    '/%FF',
    '/%C3%A9:@,%25%23',
  ],
  nameForms: [
    '*:',
    'http:*:',
    'https:*:7002',
    'ftp:*:80',
    '*:80',
    '*:7001',
    '*:8012',
    '*:08012',
    '*:+8012',
    '*:73548',
    '*:web',
    ':*:',
    '*:1:2:3',
  ],
  weight: 4,
};
const stream = (protocol: string, ...queries: string[]): Subresource => ({
  methods: ['GET', 'GET', 'POST'],
  protocol,
  queries,
  weight: 3,
});
const posted = (apiVersion: string, kind: string, fields: object = {}): Subresource => ({
  methods: ['POST'],
  body: { apiVersion, kind, ...fields },
});

const namespaced = (apiVersion: string, kind: string, rest: Partial<Resource> = {}): Resource => ({
  apiVersion,
  kind,
  plural: `${kind.toLowerCase()}s`,
  namespaced: true,
  ...rest,
});
const clusterScoped = (apiVersion: string, kind: string, rest: Partial<Resource> = {}): Resource =>
  namespaced(apiVersion, kind, { namespaced: false, ...rest });

const container = { name: 'main', image: 'example.test/main:1' };
const scalable = { patch: { spec: { replicas: 2 }, status: { replicas: 2 } }, subresources: { status, scale } };
const custom = { ...scalable, fields: () => ({ spec: { replicas: 1 } }) };

export const CUSTOM_RESOURCES: readonly Resource[] = [
  namespaced('example.test/v1', 'Widget', custom),
  clusterScoped('example.test/v1', 'Gadget', custom),
];

export const RESOURCES: readonly Resource[] = [
  clusterScoped('v1', 'Namespace', { subresources: { status, finalize: { methods: ['PUT'] } } }),
  clusterScoped('v1', 'Node', {
    fields: (name) => ({
      spec: { taints: [{ key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }] },
      status: {
        addresses: [{ type: 'InternalIP', address: BACKEND_ADDRESS }],
        daemonEndpoints: { kubeletEndpoint: { Port: kubeletPort(name) } },
      },
    }),
    patch: { spec: { unschedulable: true }, status: { nodeInfo: { bootID: 'changed' } } },
    subresources: { status, proxy },
  }),
  namespaced('v1', 'ServiceAccount', {
    subresources: { token: posted('authentication.k8s.io/v1', 'TokenRequest', { spec: {} }) },
  }),
  namespaced('v1', 'Secret', { fields: () => ({ data: { key: 'YQ==' } }), patch: { data: { key: 'Yg==' } } }),
  namespaced('v1', 'Pod', {
    fields: (name, namespace) => ({
      spec: {
        nodeName: name,
        containers: [{ ...container, ports: [{ containerPort: podPort(name, namespace) }] }],
        volumes: [{ name: 'secret', secret: { secretName: name } }],
        // Admission would otherwise fill these in, and every PUT would be invalid.
        serviceAccountName: NAMES.includes(name) ? name : 'a',
        automountServiceAccountToken: false,
        tolerations: [{ operator: 'Exists' }],
      },
      status: { phase: 'Running', podIP: BACKEND_ADDRESS, podIPs: [{ ip: BACKEND_ADDRESS }] },
    }),
    patch: { spec: { activeDeadlineSeconds: 600 }, status: { message: 'changed' } },
    fieldSelectors: ['spec.nodeName=a', 'spec.nodeName=a', 'spec.nodeName!=a', 'spec.nodeName=b'],
    subresources: {
      status,
      proxy,
      resize: {},
      ephemeralcontainers: {},
      log: { methods: ['GET'], queries: ['', 'container=main', 'container=..%2Fb%2Fmain'] },
      exec: stream('v5.channel.k8s.io', 'command=date&stdout=true', 'command=date&command=rm&stdout=true'),
      attach: stream('v5.channel.k8s.io', 'stdout=true'),
      portforward: stream('SPDY/3.1+portforward.k8s.io', '', 'ports=80'),
      eviction: posted('policy/v1', 'Eviction'),
      binding: posted('v1', 'Binding', { target: { kind: 'Node', name: 'a' } }),
    },
  }),
  namespaced('v1', 'Service', {
    fields: () => ({ spec: { clusterIP: 'None', ports: [{ port: 80 }] } }),
    subresources: { status, proxy },
  }),
  namespaced('apps/v1', 'Deployment', {
    ...scalable,
    fields: (app) => ({
      spec: {
        selector: { matchLabels: { app } },
        template: { metadata: { labels: { app } }, spec: { containers: [container] } },
      },
    }),
  }),
  namespaced(`${RBAC}/v1`, 'Role', {
    patch: { rules: [{ apiGroups: [''], resources: ['secrets'], verbs: ['get'] }] },
  }),
  clusterScoped(`${RBAC}/v1`, 'ClusterRoleBinding', {
    fields: () => ({ roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'cluster-admin' } }),
  }),
  clusterScoped('storage.k8s.io/v1', 'CSINode', { fields: () => ({ spec: { drivers: [] } }) }),
  clusterScoped('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration'),
  ...CUSTOM_RESOURCES,
];
