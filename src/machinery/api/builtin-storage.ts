import { builtins } from './resource.ts';

const prefixes: ReadonlySet<string | undefined> = new Set(
  [...builtins.values()].flatMap((rows) => [...rows.values()].map(({ storage }) => storage?.prefix)),
);

/** Whether custom resources of this name would be stored among the objects of a built-in resource. */
export const sharesBuiltinStorage = (group: string, plural: string): boolean =>
  prefixes.has(`/registry/${group}/${plural}`);
