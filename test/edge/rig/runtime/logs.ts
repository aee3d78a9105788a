/** Counts what Workers Logs would store. https://developers.cloudflare.com/workers/observability/logs/workers-logs/ */
import { format } from 'node:util';
import { intercept } from './intercept.ts';
import { bindings, isolate, sizeOf } from './isolate.ts';

export function countConsoleLogs(): void {
  if (!bindings.LOGS.enabled) return;
  for (const level of ['debug', 'error', 'info', 'log', 'warn'])
    intercept(console, level, (log, args) => {
      isolate.usage.logEvents++;
      isolate.usage.logBytes += sizeOf(format(...args));
      log(...args);
    });
}

export function countInvocationLog(): void {
  if (bindings.LOGS.invocations) isolate.usage.logEvents++;
}
