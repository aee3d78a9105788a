/** Turns one object of the source into what the copy stores. */

import { Buffer } from 'node:buffer';
import { isAllocatorAddress } from '../../apiserver/resources/controlled.ts';
import { applyDefaults } from '../../apiserver/resources/defaults.ts';
import { at, mapOf } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { jsonText, plainValue } from '../../machinery/codec/json/json.ts';
import { decodeTyped } from '../../machinery/codec/typed.ts';
import { checkObject } from '../../management/snapshots/checks.ts';
import type { Entry } from '../../management/snapshots/entries.ts';
import { withSimulatedDriver, withSimulatedProvisioner } from '../../management/snapshots/real-nodes.ts';
import type { Collection } from './discovery.ts';
import type { ImportFlags } from './flags.ts';
import { asSimulated } from './nodes.ts';
import { labelOf, type Notes } from './notes.ts';
import { withoutSecrets } from './secrets.ts';

export interface ObjectOptions extends Pick<ImportFlags, 'includeSecrets'> {
  release: Release;
}

/** While these are held, the copy's controllers would stand by for the source's. */
const LEADER_LEASES: readonly string[] = ['kube-controller-manager', 'kube-scheduler'];

const isControlPlaneLease = ({ metadata: { namespace, name = '', labels } }: KubeObject): boolean =>
  namespace === 'kube-system' &&
  (LEADER_LEASES.includes(name) || labels?.['apiserver.kubernetes.io/identity'] !== undefined);

function withoutConversion(definition: KubeObject, notes: Notes): KubeObject {
  if (at(definition, 'spec', 'conversion', 'strategy') !== 'Webhook') return definition;
  notes.add('Changed: conversion webhooks are replaced by the strategy None', definition.metadata.name);
  return { ...definition, spec: { ...mapOf(definition.spec), conversion: { strategy: 'None' } } };
}

function adapted(object: KubeObject, { includeSecrets }: ObjectOptions, notes: Notes): KubeObject | undefined {
  switch (object.kind) {
    case 'Secret':
    case 'ConfigMap':
      return withoutSecrets(object, includeSecrets, notes);
    case 'CustomResourceDefinition':
      return withoutConversion(object, notes);
    case 'Lease':
      return isControlPlaneLease(object) ? undefined : object;
    case 'VolumeAttachment':
      notes.add('Not copied: attachments, which simulated nodes do not need', labelOf(object));
      return undefined;
    case 'PersistentVolume':
      return withSimulatedProvisioner(object);
    case 'CSIDriver':
      return withSimulatedDriver(object);
    case 'Node':
      return asSimulated(object);
    // They are made again from the Services that are copied.
    case 'IPAddress':
      return isAllocatorAddress(object) ? undefined : object;
    // The copy's CA would sign them for a key of the source.
    case 'CertificateSigningRequest':
    case 'PodCertificateRequest':
      notes.add('Not copied: certificate requests', labelOf(object));
      return undefined;
    default:
      return object;
  }
}

/** As the copy's release would read it from storage: without the fields that it lacks, and with its defaults. */
export function inRelease(
  item: KubeObject,
  { groupVersion, kind }: Pick<Collection, 'groupVersion' | 'kind'>,
  release: Release,
  notes: Notes,
): KubeObject {
  const { object, strict } = decodeTyped(plainValue(item), groupVersion, kind, release);
  if (strict.length > 0)
    notes.add(`Changed: fields that Kubernetes ${release} lacks are dropped`, `${labelOf(item)} (${strict[0]})`);
  applyDefaults(object, groupVersion, kind, new Date(), release);
  return arrange(object, release);
}

/** Runs the checks of a restore, so that one object cannot fail the upload. */
async function checkedEntry(object: KubeObject, { resource, definition }: Collection): Promise<Entry> {
  let checked: Entry | undefined;
  await checkObject(Buffer.from(jsonText({ resource, definition, object })), 1, {
    beyondLimits: (message) => Promise.reject(new Error(message)),
    inspect: (entry) => {
      checked = entry;
    },
  });
  if (checked === undefined) throw new Error('its CRD is named like a built-in resource');
  return checked;
}

/** Undefined if it is left out. */
export async function entryFor(
  item: JsonObject,
  collection: Collection,
  options: ObjectOptions,
  notes: Notes,
): Promise<Entry | undefined> {
  const { groupVersion: apiVersion, kind, definition } = collection;
  const given = { ...item, apiVersion, kind, metadata: mapOf(item.metadata) } as KubeObject;
  try {
    if (definition !== undefined) return await checkedEntry(given, collection);
    const object = adapted(given, options, notes);
    return object && (await checkedEntry(inRelease(object, collection, options.release, notes), collection));
  } catch (error) {
    // A decoder's message can quote a value.
    const reason =
      kind === 'Secret'
        ? 'it is invalid or too large'
        : (error as Error).message.replace(/^object 1 of the snapshot /, '');
    notes.add('Not copied: objects that cannot be stored', `${labelOf(given)} (${reason})`);
    return undefined;
  }
}
