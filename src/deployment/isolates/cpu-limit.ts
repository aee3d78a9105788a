import { isLasting, requestInfo, UnreadablePathError } from '../../apiserver/request/info.ts';
import { requestUrl, writtenPath } from '../../apiserver/request/url.ts';

const ORDINARY_CPU_MS = 10_000;

/** Undefined for requests whose work grows with a collection or with time. They keep the Worker's own limit. */
export function cpuLimitOf({ method, url }: { method: string; url: string }): number | undefined {
  if (method !== 'GET' && method !== 'DELETE') return ORDINARY_CPU_MS;
  try {
    const info = requestInfo(method, writtenPath(url), requestUrl(url).searchParams);
    return isLasting(info) || info.verb === 'list' || info.verb === 'deletecollection' ? undefined : ORDINARY_CPU_MS;
  } catch (error) {
    if (error instanceof UnreadablePathError) return ORDINARY_CPU_MS;
    throw error;
  }
}
