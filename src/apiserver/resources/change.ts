/** A write, as the triggers of controllers see it. */
import type { Features } from '../../machinery/api/features.ts';
import { at, groupOf } from '../../machinery/api/fields.ts';
import { deepEqual, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';

export interface Change {
  /** The new state, in the version of the request; for a deletion, the last one. */
  object: KubeObject;
  /** Undefined for a creation or deletion. */
  old?: KubeObject | undefined;
  gone?: boolean;
  /** The time of a write through the API. Undefined for an object that is copied or looked at again. */
  now?: Date | undefined;
  /** The cluster's gates. Undefined for a deletion, and for the server's own objects. */
  features?: Features | undefined;
  /** The user who wrote. Undefined for an object that is copied or looked at again. */
  writer?: string | undefined;
}

/** Entries that are false or undefined are dropped. */
export type Triggered = (WorkItem | false | undefined)[];

export const compact = (items: Triggered = []): WorkItem[] => items.filter((item): item is WorkItem => Boolean(item));

/** `GROUP/KIND`, with an empty core group. */
export const groupKindOf = ({ apiVersion = '', kind }: Pick<KubeObject, 'apiVersion' | 'kind'>): string =>
  `${groupOf(apiVersion)}/${kind}`;

export const nameOf = ({ metadata }: KubeObject): string => metadata.name ?? '';

/** `NAMESPACE/NAME` of the object, or of another in its namespace. */
export const inNamespace = ({ metadata }: KubeObject, name = metadata.name): string => `${metadata.namespace}/${name}`;

/** Also true of an object that is copied or looked at again. */
export const isNew = ({ old, gone }: Change): boolean => old === undefined && !gone;

/** Whether the test holds now and did not before. */
export const became = ({ object, old, gone }: Change, test: (object: KubeObject) => boolean): boolean =>
  !gone && test(object) && !(old !== undefined && test(old));

/** Whether an update changed the value at this path. */
export const edited = ({ object, old }: Change, ...path: string[]): boolean =>
  old !== undefined && !deepEqual(at(object, ...path), at(old, ...path));

/** Whether an update changed what `view` shows of the object. */
export const differs = ({ object, old }: Change, view: (object: KubeObject) => JsonValue): boolean =>
  old !== undefined && !deepEqual(view(object), view(old));

/** The states before and after a write; undefined where the object does not exist. */
export const statesOf = ({ object, old, gone }: Change): (KubeObject | undefined)[] =>
  gone ? [object, undefined] : [old, object];
