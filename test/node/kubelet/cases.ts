/** Broken and sound pods, and the objects that they refer to. */

import type { JsonObject as Spec } from '../../../src/machinery/api/object.ts';

/** `image` stays up with the command `sleep`. The holder of host port 18080 must run before the other pods are created. */
export function podCases(image: string, nodeName: string): { metadata: { name: string }; spec: Spec }[] {
  const container = (name: string, rest: Spec = {}) => ({ name, image, command: ['sleep', '3600'], ...rest });
  const main = (rest: Spec, spec: Spec = {}): Spec => ({ containers: [container('c', rest)], ...spec });
  const init = (rest: Spec): Spec => ({
    initContainers: [container('first', { command: ['true'] }), container('init', rest)],
  });
  const sidecar = (rest: Spec): Spec => init({ restartPolicy: 'Always', ...rest });
  const env = (valueFrom: Spec): Spec => ({ env: [{ name: 'A', valueFrom }] });
  const mounted = (source: Spec, mount: Spec = {}, rest: Spec = {}): Spec =>
    main(
      { volumeMounts: [{ name: 'v', mountPath: '/v', ...mount }], ...rest },
      { volumes: [{ name: 'v', ...source }] },
    );
  const subPath = (rest: Spec): Spec => mounted({ emptyDir: {} }, { subPathExpr: '$(A)/x' }, rest);
  const claim = (claimName: string): Spec => mounted({ persistentVolumeClaim: { claimName } });
  const limits = (amounts: Spec, spec?: Spec): Spec => main({ resources: { limits: amounts } }, spec);
  const sysctl = (name: string): Spec => ({ securityContext: { sysctls: [{ name, value: '1' }] } });
  const items = (key: string): Spec => ({ items: [{ key, path: 'file' }] });
  const root = { securityContext: { runAsNonRoot: true, runAsUser: 0 } };
  const probe = { tcpSocket: { port: 'web' }, periodSeconds: 3 };
  const otherContainer = { resourceFieldRef: { containerName: 'other', resource: 'limits.cpu' } };
  const images = {
    float: 'app:4.5980468e+07',
    uppercase: 'Org/App:1',
    'empty-tag': 'app:',
    'two-tags': 'app:1:2',
    scheme: 'https://example.com/app',
    'no-registry': '/app:1',
    template: 'app:<no value>',
    'long-tag': `app:${'1'.repeat(129)}`,
    'long-name': 'a'.repeat(250),
    hex: 'a'.repeat(64),
    'short-digest': `app@sha256:${'a'.repeat(40)}`,
    'uppercase-digest': `app@sha256:${'A'.repeat(64)}`,
    md5: `app@md5:${'a'.repeat(32)}`,
  };
  const specs: Record<string, Spec> = {
    'port-holder': main({ ports: [{ containerPort: 80, hostPort: 18080 }] }),
    sound: {},
    'sound-task': main({ command: ['true'] }, { restartPolicy: 'Never' }),
    'sound-sidecar': sidecar({}),
    ...Object.fromEntries(Object.entries(images).map(([name, image]) => [`image-${name}`, main({ image })])),
    'image-init': init({ image: 'app:' }),
    'image-second': { containers: [container('c'), container('d', { image: 'app:' })] },
    'image-task': {
      restartPolicy: 'Never',
      containers: [container('c', { command: ['true'] }), container('d', { image: 'app:' })],
    },
    'image-deadline': main({ image: 'app:' }, { activeDeadlineSeconds: 40 }),
    'image-before-user': main({ image: 'app:', ...root }),
    'pull-secret': { imagePullSecrets: [{ name: 'absent' }] },
    'user-root': main(root),
    'user-root-of-pod': root,
    'user-root-init': init(root),
    'user-root-sidecar': sidecar(root),
    'user-overridden': main({ securityContext: { runAsUser: 1000 } }, root),
    'user-allowed': main({ securityContext: { runAsNonRoot: false } }, root),
    'env-sound': main(env({ secretKeyRef: { name: 'data', key: 'key' } })),
    'env-empty-value': main(env({ secretKeyRef: { name: 'data', key: 'empty' } })),
    'env-secret': main(env({ secretKeyRef: { name: 'absent', key: 'key' } })),
    'env-secret-key': main(env({ secretKeyRef: { name: 'data', key: 'constructor' } })),
    'env-optional': main(env({ secretKeyRef: { name: 'data', key: 'absent', optional: true } })),
    'env-map': main(env({ configMapKeyRef: { name: 'absent', key: 'key' } })),
    'env-binary-key': main(env({ configMapKeyRef: { name: 'data', key: 'binary' } })),
    'env-before-user': main({ envFrom: [{ secretRef: { name: 'absent' } }], ...root }),
    'env-from-init': init({ envFrom: [{ configMapRef: { name: 'absent' } }] }),
    'env-from-optional': main({ envFrom: [{ configMapRef: { name: 'absent', optional: true } }] }),
    'env-container': main(env(otherContainer)),
    'volume-secret': mounted({ secret: { secretName: 'absent' } }),
    'volume-secret-key': mounted({ secret: { secretName: 'data', ...items('absent') } }),
    'volume-map': { ...mounted({ configMap: { name: 'absent' } }), ...sidecar({}) },
    'volume-map-key': mounted({ configMap: { name: 'data', ...items('absent') } }),
    'volume-binary-key': mounted({ configMap: { name: 'data', ...items('binary') } }),
    'volume-optional': mounted({ secret: { secretName: 'absent', optional: true } }),
    'volume-unused': { volumes: [{ name: 'v', secret: { secretName: 'absent' } }] },
    'volume-projected': mounted({ projected: { sources: [{ secret: { name: 'absent' } }] } }),
    'volume-container': mounted({ downwardAPI: { items: [{ path: 'file', ...otherContainer }] } }),
    'volume-medium': mounted({ emptyDir: { medium: 'memory' } }),
    'volume-huge-pages': mounted({ emptyDir: { medium: 'HugePages' } }),
    'volume-driver': mounted({ csi: { driver: 'absent.example.com' } }),
    'volume-image': mounted({ image: { reference: 'app:' } }),
    'volume-removed-type': mounted({ glusterfs: { endpoints: 'gluster', path: 'data' } }),
    'volume-git': mounted({ gitRepo: { repository: 'repository' } }),
    'env-file': main(env({ fileKeyRef: { volumeName: 'v', path: 'env', key: 'A' } }), {
      volumes: [{ name: 'v', emptyDir: {} }],
    }),
    'devices-unreserved': main(
      { resources: { claims: [{ name: 'gpu' }] } },
      { resourceClaims: [{ name: 'gpu', resourceClaimName: 'unreserved' }] },
    ),
    'devices-absent': { resourceClaims: [{ name: 'gpu', resourceClaimName: 'absent' }] },
    'devices-template': { resourceClaims: [{ name: 'gpu', resourceClaimTemplateName: 'absent' }] },
    'claim-of-other': mounted({
      ephemeral: {
        volumeClaimTemplate: { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } } },
      },
    }),
    'claim-absent': claim('absent'),
    'claim-unbound': claim('unbound'),
    'claim-block': claim('block'),
    'claim-elsewhere': claim('elsewhere'),
    'sub-path-sound': subPath(env({ fieldRef: { fieldPath: 'metadata.name' } })),
    'sub-path-from-map': mounted(
      { emptyDir: {} },
      { subPathExpr: '$(a-key)' },
      { envFrom: [{ prefix: 'a-', configMapRef: { name: 'data' } }] },
    ),
    'sub-path-not-in-map': subPath({ envFrom: [{ configMapRef: { name: 'data' } }] }),
    'sub-path-unset': subPath({}),
    'sub-path-label': subPath(env({ fieldRef: { fieldPath: "metadata.labels['absent']" } })),
    'sub-path-absolute': subPath({ env: [{ name: 'A', value: '/a' }] }),
    'sub-path-parent': subPath({ env: [{ name: 'A', value: '..' }] }),
    'probe-sound': main({
      command: ['httpd', '-f', '-p', '80'],
      ports: [{ name: 'web', containerPort: 80 }],
      readinessProbe: { ...probe, initialDelaySeconds: 10, timeoutSeconds: 30 },
    }),
    'probe-readiness': main({ readinessProbe: { httpGet: { port: 'web' } } }),
    'probe-startup': main({ startupProbe: probe, readinessProbe: probe }),
    'probe-liveness': main({ livenessProbe: probe }),
    'probe-port-of-other': {
      containers: [
        container('c', { readinessProbe: probe }),
        container('d', { ports: [{ name: 'web', containerPort: 80 }] }),
      ],
    },
    'probe-sidecar-readiness': sidecar({ readinessProbe: probe }),
    'probe-sidecar-startup': sidecar({ startupProbe: probe }),
    'hook-port': main({ lifecycle: { postStart: { httpGet: { port: 'web' } } } }),
    'hook-socket': main({ lifecycle: { postStart: { tcpSocket: { port: 80 } } } }, { restartPolicy: 'Never' }),
    'hostname-long': { hostname: 'h'.repeat(50), subdomain: 'db', setHostnameAsFQDN: true },
    'hostname-sound': { subdomain: 'db', setHostnameAsFQDN: true },
    'admit-cpu': limits({ cpu: '640' }),
    'admit-memory': limits({ memory: '8Ti' }),
    'admit-storage': limits({ 'ephemeral-storage': '800Ti' }),
    'admit-critical': limits({ cpu: '640' }, { priorityClassName: 'system-node-critical' }),
    'admit-unknown-resource': limits({ 'example.com/device': '1' }),
    'admit-selector': { nodeSelector: { absent: 'label' } },
    'admit-port': main({ ports: [{ containerPort: 80, hostPort: 18080 }] }),
    'admit-other-protocol': main({ ports: [{ containerPort: 80, hostPort: 18080, protocol: 'UDP' }] }),
    'admit-os': { os: { name: 'windows' } },
    'admit-os-label': {},
    'sysctl-unsafe': sysctl('net.core.somaxconn'),
    'sysctl-of-node': sysctl('vm.max_map_count'),
    'sysctl-safe': sysctl('net/ipv4/tcp_syncookies'),
  };
  return Object.entries(specs).map(([name, spec]) => ({
    metadata: { name, ...(name === 'admit-os-label' && { labels: { 'kubernetes.io/os': 'windows' } }) },
    spec: { nodeName, terminationGracePeriodSeconds: 1, ...main({}), ...spec },
  }));
}

export function referencedObjects(namespace: string): [path: string, object: Spec][] {
  const base = `/api/v1/namespaces/${namespace}`;
  const [shared, size] = [{ accessModes: ['ReadWriteOnce'], storageClassName: '' }, { storage: '1Gi' }];
  const claim = (name: string, rest: Spec): [string, Spec] => [
    `${base}/persistentvolumeclaims`,
    {
      metadata: { name },
      spec: { ...shared, resources: { requests: size }, volumeName: `${namespace}-${name}`, ...rest },
    },
  ];
  const bound = (name: string, volumeMode: string, operator: string): [string, Spec][] => {
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: 'absent', operator }] }] } };
    const spec = { ...shared, volumeMode, capacity: size, local: { path: '/var/lib/absent' }, nodeAffinity };
    return [
      ['/api/v1/persistentvolumes', { metadata: { name: `${namespace}-${name}` }, spec }],
      claim(name, { volumeMode }),
    ];
  };
  return [
    ['/api/v1/namespaces', { metadata: { name: namespace } }],
    [`${base}/secrets`, { metadata: { name: 'data' }, stringData: { key: 'value', empty: '' } }],
    [`${base}/configmaps`, { metadata: { name: 'data' }, data: { key: 'value' }, binaryData: { binary: 'AA==' } }],
    claim('unbound', { volumeName: undefined, storageClassName: 'absent' }),
    claim('claim-of-other-v', { volumeName: undefined, storageClassName: 'absent' }),
    [
      `/apis/resource.k8s.io/v1/namespaces/${namespace}/resourceclaims`,
      {
        metadata: { name: 'unreserved' },
        spec: { devices: { requests: [{ name: 'a', exactly: { deviceClassName: 'gpu' } }] } },
      },
    ],
    ...bound('block', 'Block', 'DoesNotExist'),
    ...bound('elsewhere', 'Filesystem', 'Exists'),
  ];
}
