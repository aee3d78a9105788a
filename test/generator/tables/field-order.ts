import { sortKeys } from '../json.ts';
import type { Definitions } from './types.ts';

/** The protobuf name of a published definition. */
const messageName = (definition: string): string => definition.replace('io.k8s', 'k8s.io').replaceAll('-', '_');

/** The JSON order of fields, by number, for the published types in which it is not ascending. */
export function fieldOrderTable(orders: Record<string, number[]>, definitions: Definitions): unknown {
  const published = new Set(Object.keys(definitions).map(messageName));
  return sortKeys(Object.fromEntries(Object.entries(orders).filter(([name]) => published.has(name))));
}
