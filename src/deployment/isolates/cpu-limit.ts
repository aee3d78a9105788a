import { isLasting } from '../../apiserver/request/info.ts';
import type { RequestInfo } from '../../machinery/api/identity.ts';

const ORDINARY_CPU_MS = 10_000;
const READS_AND_DELETES: ReadonlySet<string> = new Set(['GET', 'DELETE']);

/** Undefined for requests whose work grows with a collection or with time. They keep the Worker's own limit. */
export function cpuLimitOf(method: string, info: RequestInfo | undefined): number | undefined {
  if (info === undefined || !READS_AND_DELETES.has(method)) return ORDINARY_CPU_MS;
  return isLasting(info) || info.verb === 'list' || info.verb === 'deletecollection' ? undefined : ORDINARY_CPU_MS;
}
