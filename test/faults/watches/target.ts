/** All that the checker knows of a server: its public API, and the faults that it can suffer. */
import type { WebSocket } from 'ws';

export interface CallOptions {
  method?: string;
  headers?: Record<string, string>;
  /** Sent as JSON, with PATCH as a merge patch. */
  body?: object;
  signal?: AbortSignal;
}

export interface Target {
  /** Decodes no content encoding. */
  fetch(path: string, options?: CallOptions): Promise<Response>;
  /** Absent if the server cannot upgrade a connection. */
  socket?(path: string, headers: Record<string, string>): WebSocket;
  /** Lets the others go on. A server in memory counts turns of the event loop instead of milliseconds. */
  pause(ms: number): Promise<void>;
  /** Each runs during one round of writes, and resolves when the server can recover by itself. */
  readonly faults: Readonly<Record<string, () => Promise<unknown>>>;
  stop(): Promise<unknown>;
}

/** Only ends a run that hangs, so it is far above what any step takes on a busy machine. */
export const PATIENCE_MS = 180_000;
export const RETRY_MS = 100;

/** Whether a server may respond so during a fault. A write may then have been applied. */
export const isTransient = (status: number): boolean => status === 429 || status >= 500;

// biome-ignore lint/suspicious/noExplicitAny: the checker looks into responses of every shape
export type Json = any;

export interface Outcome {
  status: number;
  body: Json;
  /** Whether an earlier attempt had an unknown outcome. */
  wasRepeated: boolean;
}

/** Repeats a request until it has a definite outcome. */
export async function call(target: Target, path: string, options: CallOptions = {}): Promise<Outcome> {
  let failure: unknown;
  for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await target.pause(RETRY_MS)) {
    try {
      const response = await target.fetch(path, { signal: AbortSignal.timeout(PATIENCE_MS / 3), ...options });
      const { status } = response;
      const text = await response.text();
      if (!isTransient(status)) return { status, body: JSON.parse(text), wasRepeated: failure !== undefined };
      failure = `${status} ${text}`;
    } catch (error) {
      failure = error;
    }
  }
  throw new Error(`${options.method ?? 'GET'} ${path} keeps failing: ${failure}`);
}

/** As {@link call}, but throws unless the request succeeds. A repeated create may find its own object. */
export async function succeed(target: Target, path: string, options?: CallOptions): Promise<Json> {
  const { status, body, wasRepeated } = await call(target, path, options);
  if (status < 300 || (status === 409 && wasRepeated)) return body;
  throw new Error(`${options?.method ?? 'GET'} ${path}: ${status} ${body.message}`);
}
