/**
 * What Workers Logs would keep of the events that workerd gives a Tail Worker.
 * https://developers.cloudflare.com/workers/runtime-apis/handlers/tail/
 */
import type { LogSettings } from '../model.ts';

export interface TailEvent {
  event: { request?: { url: string } } | null;
  logs: unknown[];
  exceptions: unknown[];
}

export const TAIL_WORKER = `export default {
  tail: (events, env) => env.SINK.fetch('http://sink', { method: 'POST', body: JSON.stringify(events) }),
};`;

/** Headers are in the invocation's own log. Each console line and exception is stored with the URL. */
export function storedLogs({ event, logs, exceptions }: TailEvent, settings: LogSettings): object[] {
  if (!settings.enabled) return [];
  const url = settings.redactsQuery ? event?.request?.url.split('?')[0] : event?.request?.url;
  const invocation = { event: event?.request ? { ...event, request: { ...event.request, url } } : event };
  return [...(settings.invocations ? [invocation] : []), ...[...logs, ...exceptions].map((line) => ({ url, line }))];
}
