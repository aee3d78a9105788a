import { keyOf } from '../../../../src/apiserver/resources/keys.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins } from '../../../../src/machinery/api/resource.ts';
import { type Entry, encodeEntry } from '../../../../src/management/snapshots/entries.ts';

const API_VERSIONS = { namespaces: 'v1', configmaps: 'v1', events: 'v1', leases: 'coordination.k8s.io/v1' };

export type Kind = keyof typeof API_VERSIONS;
export const NAMESPACED: readonly Kind[] = ['configmaps', 'leases', 'events'];
/** The first is never deleted. */
export const NAMESPACES: readonly string[] = ['default', 'red', 'blue'];

const resourceOf = (kind: Kind) => builtins.get(API_VERSIONS[kind])!.get(kind)!;

export const keyFor = (kind: Kind, namespace: string, name: string): string => keyOf(resourceOf(kind), namespace, name);

export const prefixFor = (kind: Kind, namespace?: string): string =>
  `${resourceOf(kind).storage!.prefix}/${namespace === undefined ? '' : `${namespace}/`}`;

/** `write` makes its value unique. */
export function entryFor(
  kind: Kind,
  namespace: string,
  name: string,
  write: number,
  fields: object,
  uid?: string,
): Entry {
  const resource = resourceOf(kind);
  const metadata = { name, ...(namespace && { namespace }), uid: uid ?? `uid-${write}`, labels: { write: `${write}` } };
  const object = { kind: resource.kind, apiVersion: resource.groupVersion, metadata, ...fields };
  return encodeEntry(resource, object as KubeObject);
}

export function contentOf(kind: Kind, bytes: number): object {
  const text = 'x'.repeat(bytes);
  if (kind === 'configmaps') return { data: { text } };
  return kind === 'leases' ? { spec: { holderIdentity: text } } : { involvedObject: {}, message: text };
}
