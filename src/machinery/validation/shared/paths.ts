import type { JsonValue } from '../../api/object.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const MODE_RULE = 'must be a number between 0 and 0777 (octal), both inclusive';

/** A cause where a path goes up. */
export function backstepErrors(path: string, at: string): StatusCause[] {
  return path.split('/').includes('..') ? [causes.invalid(at, path, "must not contain '..'")] : [];
}

/** Causes where a path does not stay below where it starts. */
export function descendingPathErrors(path: string, at: string): StatusCause[] {
  const out = path.startsWith('/') ? [causes.invalid(at, path, 'must be a relative path')] : [];
  return [...out, ...backstepErrors(path, at)];
}

/** Causes in the path of a file in a volume: names that begin with two dots are the volume's own. */
export function filePathErrors(path: string, at: string): StatusCause[] {
  const out = descendingPathErrors(path, at);
  if (!path.startsWith('..') || path.startsWith('../')) return out;
  return [...out, causes.invalid(at, path, "must not start with '..'")];
}

/** A cause where permission bits are not within 0777. */
export function fileModeErrors(mode: JsonValue | undefined, at: string): StatusCause[] {
  return typeof mode === 'number' && (mode < 0 || mode > 0o777) ? [causes.invalid(at, mode, MODE_RULE)] : [];
}
