import { conflict, type StatusError } from '../../machinery/status/status.ts';
import { type Scope, subject } from '../resources/scope.ts';

/** The 409 that upstream's storage layer gives when the object at `key` does not meet a request's condition. */
export const storageConflict = (scope: Scope, key: string, why: string): StatusError =>
  conflict(
    subject(scope),
    scope.name,
    `StorageError: invalid object, Code: 4, Key: ${key}, ResourceVersion: 0, AdditionalErrorMsg: ${why}`,
  );
