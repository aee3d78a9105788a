import type { Discovery } from '../server/discovery.ts';

/** Keeps the strategies of served endpoints. kube-apiserver also builds storage for versions that have expired. */
export function strategiesTable(strategies: Record<string, unknown>, { versions }: Discovery): unknown {
  const keys = versions.flatMap((api) => api.legacy.map(({ name }) => `${api.name} ${name}`));
  const missing = keys.filter((key) => !(key in strategies));
  if (missing.length > 0) throw new Error(`inspect found no storage for ${missing.join(', ')}.`);
  return Object.fromEntries(keys.map((key) => [key, strategies[key]]));
}
