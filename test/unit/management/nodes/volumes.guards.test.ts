/** What the credential of a container node can do with the rights of its add-ons. */
import { beforeAll, describe, expect, test } from 'vitest';
import { rejected } from '../lifecycle/guards/support.ts';
import { adminToken, type Management } from '../lifecycle/support.ts';
import { MockHost, withNodes } from './support.ts';

const VOLUMES = '/api/v1/persistentvolumes';
const CLAIMS = '/api/v1/namespaces/default/persistentvolumeclaims';
const SECRET = '/api/v1/namespaces/kube-system/secrets/key';
const CSI = { driver: 'a', volumeHandle: 'a', nodePublishSecretRef: { namespace: 'kube-system', name: 'key' } };
const PROVISIONED = { 'pv.kubernetes.io/provisioned-by': 'gunwale.dev/local-path' };

let m: Management;
let cluster = 'team';
let node: string;
let count = 0;

const call = (method: string, path: string, body?: object, token = node) =>
  m.call(method, `/clusters/${cluster}${path}`, body, token);

async function asAdmin(method: string, path: string, body?: object) {
  const response = await call(method, path, body, 'admin');
  expect(response.status, response.body.message).toBeLessThan(300);
  return response.body;
}

async function start(settings: object = {}): Promise<void> {
  await m.create(cluster, { nodes: 2, settings: { ...adminToken('admin'), ...settings } });
  node = await new MockHost(m).startNode(cluster);
}

const affinity = (name: string) => ({
  required: {
    nodeSelectorTerms: [{ matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [name] }] }],
  },
});

/** Creates a claim, and returns the volume that the provisioner of release 0.4.0 sends for it from `gunwale-1`. */
async function volumeForClaim(annotations: object = {}, claimSpec: object = {}) {
  const shared = { accessModes: ['ReadWriteOnce'], storageClassName: 'standard', ...claimSpec };
  const { metadata } = await asAdmin('POST', CLAIMS, {
    metadata: {
      name: `claim-${++count}`,
      annotations: {
        'volume.kubernetes.io/storage-provisioner': 'gunwale.dev/local-path',
        'volume.kubernetes.io/selected-node': 'gunwale-1',
        ...annotations,
      },
    },
    spec: { ...shared, resources: { requests: { storage: '1Gi' } } },
  });
  const name = `pvc-${metadata.uid}`;
  const claimRef = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: 'default', name: metadata.name };
  const spec = {
    accessModes: shared.accessModes,
    storageClassName: shared.storageClassName,
    capacity: { storage: '1Gi' },
    claimRef: { ...claimRef, uid: metadata.uid },
    persistentVolumeReclaimPolicy: 'Delete',
    local: { path: `/var/lib/gunwale-volumes/${name}` },
    nodeAffinity: affinity('gunwale-1'),
  };
  return { metadata: { name, annotations: PROVISIONED }, spec };
}

const withSecret = ({ metadata, spec }: { metadata: object; spec: object }) => ({
  metadata,
  spec: { ...spec, local: undefined, csi: CSI },
});

beforeAll(async () => {
  m = await withNodes();
  await start();
  await asAdmin('POST', '/apis/storage.k8s.io/v1/storageclasses', {
    metadata: { name: 'disks' },
    provisioner: 'a.b/c',
  });
});

test("a node creates its provisioner's volume, and gets 409 if it repeats that", async () => {
  const volume = await volumeForClaim();
  expect([(await call('POST', VOLUMES, volume)).status, (await call('POST', VOLUMES, volume)).status]).toEqual([
    201, 409,
  ]);
  await asAdmin('PATCH', `${CLAIMS}/${volume.spec.claimRef.name}`, { spec: { volumeName: volume.metadata.name } });
  expect((await call('POST', VOLUMES, volume)).status).toBe(409);
});

test('a claim that names its class in the beta annotation gets its volume', async () => {
  const annotations = { 'volume.beta.kubernetes.io/storage-class': 'standard' };
  const { metadata, spec } = await volumeForClaim(annotations, { storageClassName: undefined });
  const volume = { metadata, spec: { ...spec, persistentVolumeReclaimPolicy: undefined } };
  expect((await call('POST', VOLUMES, volume)).status).toBe(201);
});

test('a volume that differs in any field is refused', async () => {
  const { metadata, spec } = await volumeForClaim();
  const specs = {
    csi: CSI,
    hostPath: { path: '/' },
    local: { path: '/etc' },
    nodeAffinity: affinity('gunwale-2'),
    storageClassName: 'disks',
    claimRef: { ...spec.claimRef, uid: 'other' },
    capacity: { storage: '1Ti' },
    accessModes: ['ReadWriteMany'],
    persistentVolumeReclaimPolicy: 'Recycle',
    mountOptions: ['bind'],
    volumeMode: 'Block',
    volumeAttributesClassName: 'a',
  };
  for (const [field, value] of Object.entries(specs))
    expect(await call('POST', VOLUMES, { metadata, spec: { ...spec, [field]: value } })).toMatchObject(
      rejected(403, `another spec.${field}`),
    );
  const metadatas = {
    name: 'other',
    labels: { a: 'b' },
    annotations: { ...PROVISIONED, 'volume.beta.kubernetes.io/storage-class': 'disks' },
    finalizers: ['a.b/c'],
    ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: 'a', uid: 'a' }],
  };
  for (const [field, value] of Object.entries(metadatas))
    expect(await call('POST', VOLUMES, { metadata: { ...metadata, [field]: value }, spec })).toMatchObject(
      rejected(403, `another metadata.${field}`),
    );
  expect((await call('GET', `${VOLUMES}/${metadata.name}`)).status).toBe(404);
});

test.each<[string, object, object]>([
  ['of another node', { 'volume.kubernetes.io/selected-node': 'gunwale-2' }, {}],
  ['of another provisioner', { 'volume.kubernetes.io/storage-provisioner': 'a.b/c' }, {}],
  ['of another class', {}, { storageClassName: 'disks' }],
  ['that is bound', {}, { volumeName: 'other' }],
  ['that has a selector', {}, { selector: { matchLabels: { a: 'b' } } }],
])('a claim %s gets no volume', async (_, annotations, spec) => {
  const volume = await volumeForClaim(annotations, spec);
  expect(await call('POST', VOLUMES, volume)).toMatchObject(rejected(403, 'a claim that waits for its provisioner'));
});

test('a node deletes only its own released volumes, and changes none', async () => {
  const create = async (phase: string, spec: object = {}, metadata: object = {}) => {
    const volume = await volumeForClaim();
    await asAdmin('POST', VOLUMES, {
      metadata: { ...volume.metadata, ...metadata },
      spec: { ...volume.spec, ...spec },
    });
    await asAdmin('PATCH', `${VOLUMES}/${volume.metadata.name}/status`, { status: { phase } });
    return `${VOLUMES}/${volume.metadata.name}`;
  };
  for (const path of [
    await create('Bound'),
    await create('Released', { persistentVolumeReclaimPolicy: 'Retain' }),
    await create('Released', { nodeAffinity: affinity('gunwale-2') }),
    await create('Released', {}, { annotations: {} }),
  ])
    expect(await call('DELETE', path)).toMatchObject(rejected(403, 'can only delete its own released'));
  const own = await create('Released');
  const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/gunwale:container-nodes';
  const { rules } = await asAdmin('GET', role);
  await asAdmin('PATCH', role, {
    rules: [...rules, { apiGroups: [''], resources: ['persistentvolumes'], verbs: ['patch'] }],
  });
  expect(await call('PATCH', own, { metadata: { labels: { a: 'b' } } })).toMatchObject(rejected(403, 'cannot change'));
  expect((await call('DELETE', own)).status).toBe(200);
});

test("a node reads a volume's Secret only if its pod's claim is bound to that volume", async () => {
  const volume = await volumeForClaim();
  const claimName = volume.spec.claimRef.name;
  await asAdmin('POST', '/api/v1/namespaces/kube-system/secrets', { metadata: { name: 'key' } });
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName } }];
  const spec = { nodeName: 'gunwale-1', containers: [{ name: 'a', image: 'a' }], volumes };
  await asAdmin('POST', '/api/v1/namespaces/default/pods', { metadata: { name: 'a' }, spec });
  expect([(await call('POST', VOLUMES, withSecret(volume))).status, (await call('GET', SECRET)).status]).toEqual([
    403, 403,
  ]);
  // As a node could under release 0.4.0.
  await asAdmin('POST', VOLUMES, withSecret(volume));
  expect((await call('GET', SECRET)).status).toBe(403);
  await asAdmin('PATCH', `${CLAIMS}/${claimName}`, { spec: { volumeName: volume.metadata.name } });
  expect((await call('GET', SECRET)).status).toBe(200);
});

test('a node requests no certificate', async () => {
  const request = { metadata: { name: 'a' }, spec: { signerName: 'kubernetes.io/kube-apiserver-client-kubelet' } };
  expect(await call('POST', '/apis/certificates.k8s.io/v1/certificatesigningrequests', request)).toMatchObject(
    rejected(403, 'a container node gets no certificate'),
  );
});

test("the add-ons' role grants no Secret, ConfigMap or other write", async () => {
  // It restores the role.
  await new MockHost(m).requestToken(cluster);
  const { rules } = await asAdmin('GET', '/apis/rbac.authorization.k8s.io/v1/clusterroles/gunwale:container-nodes');
  const granted = (verb: string): string[] =>
    rules.flatMap(({ verbs, resources }: Record<string, string[]>) => (verbs!.includes(verb) ? resources : [])).sort();
  expect(granted('list').join()).toBe(
    'endpointslices,namespaces,networkpolicies,nodes,persistentvolumeclaims,persistentvolumes,pods,servicecidrs,services,storageclasses',
  );
  expect(['create', 'update', 'patch', 'delete', '*'].map(granted)).toEqual([
    ['persistentvolumes'],
    [],
    ['services/status'],
    ['persistentvolumes'],
    [],
  ]);
});

describe('without NodeRestriction', () => {
  test('a container node is still restricted', async () => {
    const before = [cluster, node] as const;
    cluster = 'open';
    try {
      await start({ admissionPlugins: { disable: ['NodeRestriction'] } });
      const volume = await volumeForClaim();
      expect([
        (await call('POST', VOLUMES, withSecret(volume))).status,
        (await call('POST', VOLUMES, volume)).status,
      ]).toEqual([403, 201]);
    } finally {
      [cluster, node] = before;
    }
  });
});
