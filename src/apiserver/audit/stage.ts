import { plainInternalError } from '../request/error-response.ts';
import { isLasting } from '../request/info.ts';
import type { Filter } from './filter.ts';

/** Records the request where the audit policy says so: when it came, when a stream began, when it was answered. */
export const audit: Filter = (deps) => async (c, next) => {
  const [received, now] = [c.get('received'), deps.now()];
  const record = deps.auditor?.begin({ ...c.var, request: c.req.raw }, received, now);
  record?.latency.took('authentication', now.getTime() - received.getTime());
  c.set('audit', record);
  const failure = record?.blocking.length ? (await Promise.all(record.blocking)).find((ok) => ok !== true) : undefined;
  if (failure instanceof Error) throw failure;
  if (failure === false) {
    const { prefix, escapedPath } = c.get('info');
    c.res = plainInternalError(prefix + escapedPath + c.get('url').search, 'failed to store audit event');
    return;
  }
  await next();
  if (record === undefined) return;
  const response = record.answer(c.res, c.error, isLasting(c.get('info')), deps.now);
  // Assigning copies a response, after which the outer stages could not tell that it is streamed.
  if (response !== c.res) c.res = response;
  if (record.blocking.length > 0) await Promise.all(record.blocking);
};
