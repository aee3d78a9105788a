// The order of a group's versions as APIServices are added and changed, in legacy and aggregated discovery.
import { cleanup, crd, crds, group as custom, merge } from '../../widgets.mjs';

const path = '/apis/apiregistration.k8s.io/v1/apiservices';
const far = 'far{u}.example.com';
const remote = { insecureSkipTLSVerify: true, service: { name: 'missing', namespace: '{ns}' } };
const added = [];
function add(group, version, versionPriority, spec = remote) {
  added.push({ method: 'DELETE', path: `${path}/${version}.${group}` });
  return { name: `add ${version}.${group}`, path, compare: 'status', body: { metadata: { name: `${version}.${group}` }, spec: { group, version, groupPriorityMinimum: 100, versionPriority, ...spec } } };
}
const change = (group, version, spec) => ({ name: `change ${version}.${group}`, method: 'PATCH', path: `${path}/${version}.${group}`, headers: merge, compare: 'status', body: { metadata: { labels: null }, spec } });
const aggregated = { accept: 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList' };
const order = (group) => group?.versions && [group.preferredVersion?.version, ...group.versions.map(({ version }) => version)];
/** kube-apiserver updates discovery in the background, so each step waits for the versions that it should see. */
function look(name, group, legacy, merged = legacy) {
  const isOwn = (other, { u }) => other === group.replace('{u}', u);
  const until = (versions) => ({ retries: 12, retryUntil: (a) => a.body?.slice(1).join(' ') === versions });
  return [
    { name: `${name}: group`, path: `/apis/${group}`, project: order, ...until(legacy) },
    { name: `${name}: groups`, path: '/apis', project: (b, v) => order(b.groups.find((g) => isOwn(g.name, v))), ...until(legacy) },
    { name: `${name}: aggregated`, path: '/apis', headers: aggregated, project: (b, v) => order(b.items.find((g) => isOwn(g.metadata.name, v))), ...until(merged) },
  ];
}
const version = (name, storage) => ({ name, served: true, storage, schema: { openAPIV3Schema: { type: 'object' } } });
const steps = [
  add(far, 'v1beta1', 10), ...look('one', far, 'v1beta1'),
  add(far, 'v1', 10), ...look('equal priority', far, 'v1 v1beta1'),
  add(far, 'v1alpha1', 20), ...look('higher priority', far, 'v1alpha1 v1 v1beta1'),
  add(far, 'v2', 5, { ...remote, groupPriorityMinimum: 200 }), ...look('lower priority', far, 'v1alpha1 v1 v1beta1 v2'),
  change(far, 'v2', { versionPriority: 30 }), ...look('raised', far, 'v2 v1alpha1 v1 v1beta1'),
  add(far, 'v3', 25, {}), ...look('local, with nothing served', far, 'v2 v3 v1alpha1 v1 v1beta1', 'v2 v1alpha1 v1 v1beta1'),
  { path: `/apis/${far}/v3` },
  add(`near.${far}`, 'v1', 10, {}), ...look('a local group', `near.${far}`, 'v1').slice(0, 2),
  { name: 'a local group in the root paths', path: '/', project: (b, { u }) => b.paths.filter((one) => one.includes(`far${u}`)) },
  { name: 'define', path: crds, compare: 'status', body: crd({ versions: [version('v1', true), version('v2', false)] }) }, ...look('custom', custom, 'v2 v1'),
  add(custom, 'v3', 50), ...look('below custom', custom, 'v2 v1 v3'),
  add(custom, 'v1alpha1', 200), ...look('above custom', custom, 'v1alpha1 v2 v1 v3'),
  change(custom, 'v1', { versionPriority: 300, groupPriorityMinimum: 20000 }), ...look('local, raised', custom, 'v1 v1alpha1 v2 v3', 'v1alpha1 v2 v1 v3'),
  { name: 'its place among the groups', path: '/apis', project: (b) => b.groups.slice(0, 3).map((g) => g.name) },
  add('batch', 'v9', 16), ...look('in a built-in group', 'batch', 'v9 v1'),
];
export default { steps, cleanup: [...added, ...cleanup, { method: 'DELETE', path: `${path}/v1.${custom}` }] };
