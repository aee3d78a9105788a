/** Reads from servers that users run, which may be slow and may send anything. */

import { CONTROLLER_HEADER, controllerUser } from '../../../apiserver/authn/loopback.ts';
import { AUTOSCALER_ACCOUNT } from '../../../apiserver/resources/workload-triggers/autoscaling.ts';
import { at, text } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';
import { JsonSyntaxError, parseJson } from '../../../machinery/codec/json/json.ts';
import { within } from '../../../protocol/within.ts';
import { isolateMemory, type Reservation } from '../../../util/memory-budget.ts';
import { ApiError } from '../../runtime/api-error.ts';
import { userAgent } from '../../runtime/connection.ts';
import type { RunConnection } from '../../runtime/run.ts';
import { type StepMeter, stepsOfBytes } from '../../runtime/step-meter.ts';

export const TIMEOUT_MS = 10_000;
const MAX_BYTES = 3 << 20;
const UNRESERVED_BYTES = 64 << 10;
const MAX_MESSAGE_LENGTH = 1_000;

/** What client-go says of a response that is no Status. */
const GENERIC: Readonly<Record<number, string>> = {
  404: 'the server could not find the requested resource',
  503: 'the server is currently unable to handle the request',
};

export const genericError = (code: number, subject: string): ApiError =>
  new ApiError(code, `${GENERIC[code] ?? `the server responded with the status code ${code}`} (get ${subject})`);

/** Undefined for a body that is no JSON. */
async function readJson(response: Response, signal: AbortSignal, meter: StepMeter): Promise<JsonValue | undefined> {
  const reader = response.body?.getReader();
  if (reader === undefined) return undefined;
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  signal.addEventListener('abort', cancel);
  const decoder = new TextDecoder();
  let [body, bytes] = ['', 0];
  let memory: Reservation | undefined;
  try {
    signal.throwIfAborted();
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      bytes += chunk.value.length;
      if (bytes > MAX_BYTES) throw new Error(`the response is larger than ${MAX_BYTES} bytes`);
      if (bytes > UNRESERVED_BYTES) memory ??= await isolateMemory.reserve(2 * MAX_BYTES, { kind: 'upload', signal });
      body += decoder.decode(chunk.value, { stream: true });
    }
    await meter.spend(stepsOfBytes(bytes));
    return parseJson(body).value;
  } catch (error) {
    if (error instanceof JsonSyntaxError) return undefined;
    throw error;
  } finally {
    memory?.release();
    cancel();
  }
}

async function get(connection: RunConnection, path: string, subject: string, signal: AbortSignal): Promise<JsonValue> {
  const headers = {
    Accept: 'application/json',
    'User-Agent': userAgent(connection),
    [CONTROLLER_HEADER]: controllerUser(AUTOSCALER_ACCOUNT),
  };
  const response = await connection.api(new Request(`https://loopback${path}`, { headers, signal }));
  const body = await readJson(response, signal, connection.run.meter).catch((error: Error) => {
    throw new ApiError(502, `${error.message} (get ${subject})`);
  });
  if (response.ok && body !== undefined) return body;
  if (response.ok) throw new ApiError(502, `the response is not valid JSON, or has too many values (get ${subject})`);
  const message = text(at(body, 'message')).slice(0, MAX_MESSAGE_LENGTH).toWellFormed();
  throw message === '' ? genericError(response.status, subject) : new ApiError(response.status, message);
}

/** Throws an {@link ApiError} for whatever the server does wrong. `subject` names the resource in its message. */
export async function boundedGet(connection: RunConnection, path: string, subject: string): Promise<JsonValue> {
  const abort = new AbortController();
  const result = get(connection, path, subject, abort.signal);
  try {
    await within(TIMEOUT_MS, Promise.allSettled([result]));
  } catch {
    abort.abort();
    throw new ApiError(504, `no response within ${TIMEOUT_MS / 1000}s (get ${subject})`);
  }
  return result;
}
