import { badRequest, timeout } from '../../machinery/status/status.ts';
import type { Deadline } from '../../protocol/storage/keyspace.ts';
import { parseDuration } from './numbers.ts';

/** What kube-apiserver gives a request at most, and where the client names no time. */
const LONGEST_MS = 60_000;
/** What it gives a write of one object at most, from the start of its handler. */
export const LONGEST_WRITE_MS = 34_000;
const WRITE_VERBS: ReadonlySet<string> = new Set(['create', 'update', 'patch', 'delete']);
const MAX_TIMER_MS = 2 ** 31 - 1;

/** The shorter of the client's `timeout` and the server's (0: none), in milliseconds. Throws 400. */
export function deadlineOf(text: string, serverMs = 0): number | undefined {
  const limit = Math.min(serverMs, MAX_TIMER_MS) || undefined;
  if (text === '') return limit;
  const given = parseDuration(text);
  if (typeof given === 'string') throw badRequest(`invalid timeout specified in the request URL - ${given}`);
  return given > 0 && given < (limit ?? LONGEST_MS) ? given : limit;
}

/** When each request with a timeout first reached a server. */
const arrivals = new WeakMap<object, number>();

/** A request that is served again, as under newer settings, gets only what is left of its timeout. */
export function timeLeft(request: object, timeoutMs: number): number {
  const arrival = arrivals.get(request);
  if (arrival === undefined) arrivals.set(request, Date.now());
  return arrival === undefined ? timeoutMs : timeoutMs - (Date.now() - arrival);
}

/** The deadline for a handler that starts `now`. A request without one, such as the server's own, gets none. */
export const handlerDeadline = (deadline: number | undefined, verb: string, now: () => Date): number | undefined =>
  deadline !== undefined && WRITE_VERBS.has(verb) ? Math.min(deadline, now().getTime() + LONGEST_WRITE_MS) : deadline;

/** The timer that responds with 504 can fire a moment before the clock shows the deadline. */
export const writeDeadline =
  (deadline: number, now: () => Date, request: { terminated: boolean }): Deadline =>
  () =>
    request.terminated || now().getTime() >= deadline;

/** Whether `work` ends within so many milliseconds; it goes on in any case. Rejects as it does. */
export function endsWithin(milliseconds: number, work: Promise<void>): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const timer = setTimeout(() => resolve(false), milliseconds);
  const over = () => clearTimeout(timer);
  work.finally(over).then(() => resolve(true), reject);
  return promise;
}

/** The answer where the time is over: a Status without its kind, as upstream's filter writes it. */
export function tooLate(): Response {
  const {
    kind: _kind,
    apiVersion: _version,
    ...body
  } = timeout('request did not complete within the allotted timeout').status;
  const headers = { 'Content-Type': 'text/plain; charset=utf-8' };
  return new Response(`${JSON.stringify(body)}\n`, { status: 504, headers });
}
