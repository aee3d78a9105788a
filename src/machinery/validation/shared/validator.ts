import type { KubeObject, ObjectMeta } from '../../api/object.ts';
import type { StatusCause } from '../../status/status.ts';

/** What the validation of one resource (or subresource) finds beyond the metadata. */
export interface Validator {
  /** Causes in a new object. */
  create?: (object: KubeObject) => StatusCause[];
  /** Causes in a changed object; by default those of a new one. */
  update?: (object: KubeObject, old: KubeObject) => StatusCause[];
  /** Causes in a new object that come before those in its metadata. */
  beforeMetadata?: (object: KubeObject) => StatusCause[];
  /** The metadata of a new object that is looked at, where that is not all of it. */
  metadata?: (object: KubeObject) => ObjectMeta;
}

/** A validator that checks an update as it does a new object, and then what may not change. */
export const withFixed = (
  create: NonNullable<Validator['create']>,
  fixed: NonNullable<Validator['update']>,
): Validator => ({ create, update: (object, old) => [...create(object), ...fixed(object, old)] });
