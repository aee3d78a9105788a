/** Runs a source of values while its component is shown, and again after a failure that may pass. */
import { signal as newSignal, type Signal } from '@preact/signals';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { attempt, visible } from '../environment.ts';
import { type ApiError, asApiError } from './client.ts';

const RENDER_MS = 100;
const MAX_BACKOFF_MS = 8_000;

/** Emits values until it returns, throws or is aborted. */
export type Source<T> = (emit: (value: T) => void, signal: AbortSignal) => Promise<void>;

/** Loading if both are absent. With both, the value is the last one before the connection failed. */
export interface State<T> {
  value?: T;
  error?: ApiError;
}

/** The errors of the subscriptions that show an outdated value. */
export const outages: Signal<readonly ApiError[]> = newSignal([]);

/** Rejects if aborted. */
export function sleep(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const abort = (): void => reject(signal.reason);
    signal.addEventListener('abort', abort, { once: true });
    setTimeout(() => {
      signal.removeEventListener('abort', abort);
      resolve();
    }, milliseconds);
  });
}

export function once<T>(load: (signal: AbortSignal) => Promise<T>): Source<T> {
  return async (emit, signal) => emit(await load(signal));
}

export function polled<T>(intervalMs: number, load: (signal: AbortSignal) => Promise<T>): Source<T> {
  return async (emit, signal) => {
    for (; ; await sleep(intervalMs, signal)) emit(await load(signal));
  };
}

async function run<T>(create: () => Source<T>, report: (state: State<T>) => void, signal: AbortSignal): Promise<void> {
  for (let backoff = 500; !signal.aborted; backoff = Math.min(backoff * 2, MAX_BACKOFF_MS)) {
    try {
      return await create()((value) => {
        backoff = 500;
        if (!signal.aborted) report({ value });
      }, signal);
    } catch (thrown) {
      const error = asApiError(thrown);
      if (!signal.aborted) report({ error });
      if (!error.isTransient) return;
      await sleep(backoff * (1 + Math.random() / 2), signal).catch(() => undefined);
    }
  }
}

/** A hidden tab makes no requests. A burst of values causes one render. */
export function useSource<T>(create: () => Source<T>, keys: readonly unknown[]): State<T> {
  const current = useMemo<{ create: typeof create; state: State<T> }>(() => ({ create, state: {} }), keys);
  const [, setRenders] = useState(0);
  const round = visible.value ? attempt.value : undefined;
  useEffect(() => {
    if (round === undefined) return;
    const controller = new AbortController();
    let timer: number | undefined;
    const report = (next: State<T>): void => {
      const delay = current.state.value === undefined ? 0 : RENDER_MS;
      current.state = next.error?.isTransient ? { ...current.state, ...next } : next;
      if (timer !== undefined) return;
      timer = setTimeout(() => {
        timer = undefined;
        setRenders((renders) => renders + 1);
      }, delay);
    };
    void run(current.create, report, controller.signal);
    return () => controller.abort();
  }, [current, round]);
  const { state } = current;
  const outage = state.value === undefined ? undefined : state.error;
  useEffect(() => {
    if (outage === undefined) return;
    outages.value = [...outages.peek(), outage];
    return () => {
      outages.value = outages.peek().filter((other) => other !== outage);
    };
  }, [outage]);
  return state;
}
