/** OpenAPI v2 names a shared parameter `NAME-HASH`. The hash covers its description, so it is recorded, not computed. */
import { sortKeys } from '../json.ts';
import { type OpenApi, operationsIn, type Parameter, referenceName } from '../server/openapi.ts';

/** A path's last two fixed segments, such as `pods/exec`. */
const placeOf = (path: string): string =>
  path
    .split('/')
    .filter((segment) => segment !== '' && !segment.startsWith('{'))
    .slice(-2)
    .join('/');

/** `watch query`, or the type of a body. */
const keyOf = ({ name, in: location, schema }: Parameter): string =>
  location === 'body' ? schema!.$ref!.split('.').at(-1)! : `${name} ${location}`;

/** Where each shared parameter is used. Patches count as one place. */
function placesByName({ paths }: OpenApi['v2']): Map<string, Set<string>> {
  const places = new Map<string, Set<string>>();
  const add = (parameters: Parameter[], place: string): void => {
    for (const name of parameters.flatMap(({ $ref }) => ($ref === undefined ? [] : referenceName($ref))))
      places.set(name, (places.get(name) ?? new Set<string>()).add(place));
  };
  for (const { path, method, operation, shared } of operationsIn(paths)) {
    add(shared, placeOf(path));
    add(operation.parameters ?? [], method === 'patch' ? method : placeOf(path));
  }
  return places;
}

/** The hashes by key. If several share a key, the place is appended for those that are used in only one. */
export function parameterNamesTable({ v2 }: OpenApi): Record<string, string> {
  const table: Record<string, string> = {};
  for (const [key, variants] of Map.groupBy(placesByName(v2), ([name]) => keyOf(v2.parameters[name]!))) {
    for (const [name, places] of variants) {
      const entry = variants.length > 1 && places.size === 1 ? [key, ...places].join(' ') : key;
      if (entry in table) throw new Error(`Two shared OpenAPI parameters would have the key "${entry}".`);
      table[entry] = name.slice(`${v2.parameters[name]!.name}-`.length);
    }
  }
  return sortKeys(table);
}
