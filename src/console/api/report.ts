/** Keeps the report of `gunwale cluster check` current. */
import { type Get, namespacedResourceOf, pathInNamespace } from '../../management/check/read.ts';
import { type Report, readIngressReport, readReport } from '../../management/check/report.ts';
import { type Api, hasStatus } from './client.ts';
import { type Source, sleep } from './subscription.ts';

/** It is read less and less often while it stays the same, because each reading wakes the cluster. */
const INTERVAL_MS = { min: 1_500, max: 15_000 };
/** So that a large cluster is not read without pause. */
const IDLE_FACTOR = 5;

export interface LiveReport extends Report {
  /** The namespaced resources that the user may not list. */
  forbidden: string[];
}

async function read(api: Api, namespace: string, scope: 'all' | 'ingresses', signal: AbortSignal): Promise<LiveReport> {
  const forbidden = new Set<string>();
  const get: Get = (path) => {
    const resource = namespacedResourceOf(path);
    return api.json(pathInNamespace(path, namespace), { signal }).catch((error: unknown) => {
      const isEssential = resource === (scope === 'all' ? 'pods' : 'ingresses');
      if (isEssential || !hasStatus(error, 403, 404)) throw error;
      if (resource !== undefined && hasStatus(error, 403)) forbidden.add(resource);
    });
  };
  const report = await (scope === 'all' ? readReport : readIngressReport)(get);
  return { ...report, forbidden: [...forbidden].sort() };
}

export function liveReport(api: Api, namespace: string, scope: 'all' | 'ingresses' = 'all'): Source<LiveReport> {
  return async (emit, signal) => {
    for (let [last, interval] = ['', 0]; ; ) {
      const startedAt = performance.now();
      const report = await read(api, namespace, scope, signal);
      const text = JSON.stringify(report);
      emit(report);
      interval = text === last ? Math.min(interval * 1.5, INTERVAL_MS.max) : INTERVAL_MS.min;
      last = text;
      await sleep(Math.max(interval, IDLE_FACTOR * (performance.now() - startedAt)), signal);
    }
  };
}
