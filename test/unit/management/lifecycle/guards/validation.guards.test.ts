/** The rules for a Cluster's fields that `../admission.test.ts` does not cover. */
import { test } from 'vitest';
import { LOST_REPLICAS_ANNOTATION } from '../../../../../src/apiserver/tenants/cluster-resource.ts';
import { MAX_SETTINGS_BYTES } from '../../../../../src/apiserver/tenants/management.ts';
import { SharedDeployment } from './shared-deployment.ts';

const d = await SharedDeployment.start();
const { operator } = d;
const snapshots = { interval: '1h' };
const abac = (lines: number): object => ({
  authorization: { authorizers: [{ type: 'ABAC', name: 'abac' }], abacPolicy: '{}\n'.repeat(lines) },
});
const auditPolicy = `{apiVersion: audit.k8s.io/v1, rules: [{level: None, resources: [${'{},'.repeat(80_000)}]}]}`;
const claimValidationRules = [{ expression: `claims.sub.matches("${'a{1000}'.repeat(60)}")` }];
const issuer = { url: 'https://issuer.test', audiences: ['a'] };
const jwt = [{ issuer, claimMappings: { username: { expression: 'claims.sub' } }, claimValidationRules }];

test.each<[string, object, string]>([
  ['too costly an expression', { settings: { authentication: { jwt } } }, 'is too large'],
  ['an unknown version', { version: '1.1' }, 'spec.version: Unsupported value'],
  ['two versions', { version: '1.37', settings: { kubernetesVersion: '1.36' } }, 'use spec.version'],
  ['a schedule without a duration', { snapshots: { interval: 'often' } }, 'spec.snapshots.interval'],
  ['too many snapshots', { snapshots: { interval: '1h', retain: 1_001 } }, 'spec.snapshots.retain'],
  ['a schedule outside its jurisdiction', { jurisdiction: 'eu', snapshots }, 'bucket is outside'],
  ['too many nodes', { nodes: 1_000_000 }, 'spec.nodes'],
  ['real and simulated nodes', { nodes: 1, settings: { simulatedNodes: 1 } }, 'cannot be combined'],
  ['nodes that are offline', { nodes: 1, settings: { offline: true } }, 'spec.nodes: Forbidden'],
  ['a shard for pods', { shards: ['pods'] }, 'spec.shards[0]'],
  ['six locations', { locations: Array(6).fill('wnam') }, 'spec.locations'],
  ['too high a key version', { encryption: { keyVersion: 2 ** 31 } }, 'spec.encryption.keyVersion'],
  ['an unknown jurisdiction', { jurisdiction: 'mars' }, 'spec.jurisdiction: Unsupported value'],
  ['a TTL of more than ten years', { ttl: '87601h' }, 'spec.ttl'],
  ['too many bytes of settings', { settings: { flags: { a: 'a'.repeat(MAX_SETTINGS_BYTES) } } }, 'bytes as JSON'],
  ['too many values in its settings', { settings: { apiAudiences: Array(10_000).fill('a') } }, 'at most 10000 values'],
  ['too large an audit policy', { settings: { auditPolicy } }, 'may have at most 150000'],
  ['too long an ABAC policy', { settings: abac(5_001) }, 'at most 5000 lines'],
  [
    'an address of the other IP family',
    { settings: { advertiseAddress: '2001:db8::1', serviceClusterIPRange: '10.0.0.0/24' } },
    'settings.advertiseAddress',
  ],
])('a new cluster cannot have %s', async (_, spec, text) => {
  await d.refused(d.create('a', spec, operator), 422, text);
});

test.each<[string, object, string]>([
  ['a suspension', { suspended: true }, 'spec.suspended: Forbidden'],
  ['nodes', { nodes: 1 }, 'takes no nodes'],
  ['a schedule', { snapshots }, 'cannot be restored'],
  ['shards', { shards: ['events'] }, 'only one shard'],
])('system cannot have %s', async (_, spec, text) => {
  await d.refused(d.patch('system', spec, operator), 422, text);
});

test('lost replicas are named by their ids', async () => {
  await d.refused(d.annotate('live', LOST_REPLICAS_ANNOTATION, 'all', operator), 422, 'must be replica ids');
  await d.allowed(d.annotate('live', LOST_REPLICAS_ANNOTATION, '3,events/2', operator));
});

test('shards change only in a ready cluster that is suspended', async () => {
  const shards = ['events'];
  await d.refused(d.patch('live', { shards }), 422, 'while the cluster is suspended');
  await d.allowed(d.patch('live', { shards, suspended: true }));
  await d.allowed(d.create('a'));
  await d.refused(d.patch('a', { shards, suspended: true }), 422, 'still being provisioned');
});

test('a cluster that is being deleted cannot move', async () => {
  await d.allowed(d.remove('live'));
  await d.refused(d.patch('live', { replicas: 1 }, operator), 422, 'while the cluster is being deleted');
});

test('the Cluster of default can only lift protections', async () => {
  await d.refused(d.patch('default', { settings: { offline: false } }, operator), 422, 'gunwale deploy');
  await d.allowed(d.call('PATCH', 'default/status', { status: { protections: ['offline'] } }, operator));
  await d.refused(d.patch('default', { settings: { eventTTLSeconds: 1 } }, operator), 422, 'gunwale deploy');
  await d.allowed(d.patch('default', { settings: { offline: false } }, operator));
});

test.each<[string, string, object, string]>([
  ['an owner, if it is the default', 'default', { owner: 'ann' }, 'spec.owner: Forbidden'],
  ['no owner, unless it is the default', 'other', {}, 'spec.owner: Required'],
  ['limits without an owner', 'default', { limits: { watches: 1 } }, 'spec.limits: Forbidden'],
  ['invalid limits', 'other', { owner: 'ann', limits: { storage: 'lots' } }, 'spec.limits.storage'],
  ['invalid storage', 'default', { storage: 'lots' }, 'spec.storage'],
  ['an invalid maxTTL', 'default', { maxTTL: '3d' }, 'spec.maxTTL'],
  ['a negative count', 'default', { clusters: -1 }, 'spec.clusters'],
  ['a regular expression as a name', 'default', { names: ['a|.+'] }, 'spec.names[0]'],
  ['too many names', 'default', { names: Array(65).fill('a') }, 'spec.names'],
])('a quota cannot have %s', async (_, name, spec, text) => {
  await d.refused(d.createQuota(name, spec), 422, text);
});
