/**
 * Makes the staged objects consistent. What an object refers to may have been unreadable, filtered out, or created after
 * its list was read, and the copy's controllers must not take it for deleted.
 */

import { randomUUID } from 'node:crypto';
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import {
  ACCOUNT_NAME,
  ALLOCATOR_LABEL,
  controllerOf,
  isTerminal,
  TOKEN_SECRET,
} from '../../apiserver/resources/controlled.ts';
import { at, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { encodeStored } from '../../machinery/codec/stored.ts';
import { addressText } from '../../machinery/meta/cidr.ts';
import { builtinAt, type Entry, encodeEntry, type PlainRecord } from '../../management/snapshots/entries.ts';
import { REGISTRY_PREFIX } from '../../protocol/storage/keyspace.ts';
import { finalizerNoter } from './finalizers.ts';
import { labelOf, type Notes } from './notes.ts';
import { addressesOf } from './service-range.ts';
import type { Staging } from './staging.ts';

const SYSTEM_NAMESPACES: readonly string[] = ['default', 'kube-system', 'kube-public', 'kube-node-lease'];

function namespaceFor(name: string, now: string): Entry {
  return encodeEntry(builtinRow('v1', 'namespaces'), {
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: { name, uid: randomUUID(), creationTimestamp: now, labels: { 'kubernetes.io/metadata.name': name } },
    spec: { finalizers: ['kubernetes'] },
    status: { phase: 'Active' },
  });
}

/** Without these the allocator would give a Service's address to another. */
function addressRecordsFor(service: KubeObject, now: string): Entry[] {
  const { namespace, name } = service.metadata;
  return addressesOf(service).map(({ family, address }) =>
    encodeEntry(builtinRow('networking.k8s.io/v1', 'ipaddresses'), {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'IPAddress',
      metadata: {
        name: addressText(family, address),
        uid: randomUUID(),
        creationTimestamp: now,
        labels: { 'ipaddress.kubernetes.io/ip-family': `IPv${family}`, [ALLOCATOR_LABEL.key]: ALLOCATOR_LABEL.value },
      },
      spec: { parentRef: { resource: 'services', namespace, name } },
    }),
  );
}

/** Adds the namespaces and IPAddresses that the staged objects need. */
export function addImpliedObjects(staging: Staging, now: string): void {
  const addNamespace = (name: string): void => {
    if (!staging.hasKey(`/registry/namespaces/${name}`)) staging.add(namespaceFor(name, now));
  };
  for (const name of [...SYSTEM_NAMESPACES, ...staging.namespaces()]) addNamespace(name);
  for (const { object } of staging.entries('/registry/services/specs/'))
    for (const record of addressRecordsFor(object, now)) staging.add(record);
}

function withKnownOwners(object: KubeObject, staging: Staging, notes: Notes): KubeObject {
  const { ownerReferences: all = [] } = object.metadata;
  const ownerReferences = all.filter(({ uid }) => staging.hasUid(uid));
  if (ownerReferences.length === all.length) return object;
  notes.add('Changed: references to owners that were not copied are removed', labelOf(object));
  const { ownerReferences: _, ...metadata } = object.metadata;
  return { ...object, metadata: { ...metadata, ...(ownerReferences.length > 0 && { ownerReferences }) } };
}

function retainedIfUnclaimed(volume: KubeObject, staging: Staging, notes: Notes): KubeObject {
  const spec = mapOf(volume.spec);
  const claim = text(at(spec, 'claimRef', 'uid'));
  if (claim === '' || staging.hasUid(claim) || spec.persistentVolumeReclaimPolicy === 'Retain') return volume;
  notes.add('Changed: volumes whose claims were not copied get the reclaim policy Retain', volume.metadata.name);
  return { ...volume, spec: { ...spec, persistentVolumeReclaimPolicy: 'Retain' } };
}

const lacksAccount = ({ type, metadata }: KubeObject, staging: Staging): boolean =>
  type === TOKEN_SECRET &&
  !staging.hasKey(`/registry/serviceaccounts/${metadata.namespace}/${metadata.annotations?.[ACCOUNT_NAME]}`);

/** Pods are read before Jobs, so this one was still running then, and has ended since. */
function outlivesJob(pod: KubeObject, staging: Staging): boolean {
  const owner = controllerOf(pod);
  if (owner?.kind !== 'Job' || isTerminal(pod)) return false;
  const [job] = staging.entries(`/registry/jobs/${pod.metadata.namespace}/${owner.name}`);
  if (job?.object.metadata.uid !== owner.uid) return false;
  return objects(at(job.object, 'status', 'conditions')).some(
    ({ type, status }) => (type === 'Complete' || type === 'Failed') && status === 'True',
  );
}

export function* consistentRecords(staging: Staging, notes: Notes): Generator<PlainRecord, void> {
  const noteFinalizers = finalizerNoter(notes);
  for (const entry of staging.entries(REGISTRY_PREFIX)) {
    const kind = builtinAt(entry.key)?.kind;
    if (kind === 'Secret' && lacksAccount(entry.object, staging)) {
      notes.add('Not copied: token Secrets whose ServiceAccounts were not copied', labelOf(entry.object));
      continue;
    }
    if (kind === 'Pod' && outlivesJob(entry.object, staging)) {
      notes.add('Not copied: pods whose Jobs finished while the source was read', labelOf(entry.object));
      continue;
    }
    noteFinalizers(entry);
    const owned = withKnownOwners(entry.object, staging, notes);
    const object = kind === 'PersistentVolume' ? retainedIfUnclaimed(owned, staging, notes) : owned;
    yield object === entry.object ? entry : { ...entry, value: encodeStored(object, entry.meta.tag.schema).value };
  }
}
