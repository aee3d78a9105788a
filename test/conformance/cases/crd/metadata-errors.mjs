// Invalid metadata on custom resources, embedded objects, definitions and APIServices, which validate it in their own way.
import { cleanup, crd, crds, define, group, merge, obj, path } from '../../widgets.mjs';

const services = '/apis/apiregistration.k8s.io/v1/apiservices';
const service = (name, metadata) => ({ metadata: { name: `${name}.local{u}.example.com`, ...metadata }, spec: { group: 'local{u}.example.com', version: name, groupPriorityMinimum: 1, versionPriority: 1 } });
const causes = (b) => b.details?.causes?.map((c) => `${c.field}: ${c.message}`) ?? b.message ?? 'ok';
const owner = { apiVersion: 'v1', kind: 'Pod', name: 'p', uid: 'u' };
const faults = {
  'an empty owner': { ownerReferences: [owner, {}] },
  'an owner with a bad version': { ownerReferences: [{ ...owner, apiVersion: 'a/b/c' }] },
  'a repeated bad finalizer': { finalizers: ['a b', 'a b'] },
  'a repeated bad label value': { labels: { a: '-', b: '-' } },
  'a negative generation': { generation: -1 },
  'another uid': { uid: 'other' },
  'a grace period': { deletionGracePeriodSeconds: 5 },
  'a deletion time': { deletionTimestamp: '2001-01-01T00:00:00Z' },
};
const create = (name, at, body) => ({ name, path: `${at}?dryRun=All`, body, project: causes });
const patch = (name, at, body) => ({ name, method: 'PATCH', path: `${at}?dryRun=All`, headers: merge, body, project: causes });
const inner = (metadata) => ({ inner: { apiVersion: 'v1', kind: 'Pod', metadata } });
const entry = (operation) => ({ managedFields: [{ manager: 'm', operation }] });
export default {
  steps: [
    ...define({ type: 'object', properties: { inner: { type: 'object', 'x-kubernetes-embedded-resource': true, 'x-kubernetes-preserve-unknown-fields': true } } }, { subresources: { status: {} } }),
    { quiet: true, path, body: obj(), compare: 'status' },
    { quiet: true, path: services, body: service('v1'), compare: 'status' },
    ...Object.entries(faults).flatMap(([name, metadata]) => [
      create(`create with ${name}`, path, obj({ metadata: { name: 'b', ...metadata } })),
      patch(`update with ${name}`, `${path}/a`, { metadata }),
      patch(`status with ${name}`, `${path}/a/status`, { metadata }),
      create(`embedded with ${name}`, path, obj(inner(metadata), 'b')),
      create(`definition with ${name}`, crds, crd({ names: { plural: 'others', kind: 'Other' } }, {}, undefined, { name: `others.${group}`, ...metadata })),
      patch(`definition updated with ${name}`, `${crds}/widgets.${group}`, { metadata }),
      patch(`definition status with ${name}`, `${crds}/widgets.${group}/status`, { metadata }),
      create(`APIService with ${name}`, services, service('v2', metadata)),
      patch(`APIService updated with ${name}`, `${services}/v1.local{u}.example.com`, { metadata }),
    ]),
    ...['', 'Other'].map((operation) => create(`embedded with the operation "${operation}"`, path, obj(inner(entry(operation)), 'b'))),
  ],
  cleanup: [...cleanup, { method: 'DELETE', path: `${services}/v1.local{u}.example.com` }],
};
