import { isObject, type JsonObject } from '../../../machinery/api/object.ts';
import { parseJsonBytes } from '../../../util/json-bytes.ts';

/** A part of a compact JWT as JSON; undefined for what is none. No part may be padded. */
export function decodedPart(token: string, index: 0 | 1): JsonObject | undefined {
  const parts = token.split('.');
  if (parts.length !== 3 || !parts.every((part) => /^[\w-]*$/.test(part))) return undefined;
  try {
    const bytes = atob(parts[index]!.replaceAll('-', '+').replaceAll('_', '/'));
    const json: unknown = parseJsonBytes(Uint8Array.from(bytes, (c) => c.charCodeAt(0)));
    return isObject(json as JsonObject) ? (json as JsonObject) : undefined;
  } catch {
    return undefined;
  }
}
