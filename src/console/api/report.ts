/** Keeps the report of `gunwale cluster check` current. */
import { Forbidden, type Get, namespacedResourceOf } from '../../management/check/read.ts';
import { type Report, readIngressReport, readReport, readRouteReport } from '../../management/check/report.ts';
import { type Api, hasStatus } from './client.ts';
import { type Source, sleep } from './subscription.ts';

/** It is read less and less often while it stays the same, because each reading wakes the cluster. */
const INTERVAL_MS = { min: 1_500, max: 15_000 };
/** So that a large cluster is not read without pause. */
const IDLE_FACTOR = 5;

const READERS = { all: readReport, workloads: readReport, ingresses: readIngressReport, routes: readRouteReport };
type Scope = keyof typeof READERS;

export interface LiveReport extends Report {
  /** Names the resources that the user may not list. */
  unchecked: string | undefined;
}

async function read(api: Api, namespace: string, scope: Scope, signal: AbortSignal): Promise<LiveReport> {
  const forbidden = new Forbidden(namespace);
  const get: Get = (path, isOptional) =>
    api.json(path, { signal }).catch((error: unknown) => {
      const isEssential = !isOptional && namespacedResourceOf(path) === (scope === 'ingresses' ? scope : 'pods');
      if (isEssential || !hasStatus(error, 403, 404)) throw error;
      if (hasStatus(error, 403)) forbidden.add(path);
    });
  const options = { namespace, onlyWorkloads: scope === 'workloads' };
  const report = await READERS[scope](get, options);
  return { ...report, unchecked: forbidden.note };
}

/** The workloads that have failed. One that is only starting has causes too. */
export const failedIn = (report: Report | undefined): Report['notReady'] =>
  report?.notReady.filter(({ starting }) => !starting) ?? [];

export function liveReport(api: Api, namespace: string, scope: Scope = 'all'): Source<LiveReport> {
  return async (emit, signal) => {
    for (let [last, interval] = ['', 0]; ;) {
      const startedAt = performance.now();
      const report = await read(api, namespace, scope, signal);
      const json = JSON.stringify(report);
      emit(report);
      interval = json === last ? Math.min(interval * 1.5, INTERVAL_MS.max) : INTERVAL_MS.min;
      last = json;
      await sleep(Math.max(interval, IDLE_FACTOR * (performance.now() - startedAt)), signal);
    }
  };
}
