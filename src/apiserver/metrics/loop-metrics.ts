import { type Family, Histogram, Series } from './prometheus.ts';

/** The host in the URLs of in-process requests. */
export const LOOPBACK_HOST = 'loopback';

/** Upstream's bounds, with the rounding errors that appear in its `le` labels. */
const QUEUE_SECONDS = [1e-8, 1e-7, 1e-6, 9.999999999999999e-6, 9.999999999999999e-5, 0.001, 0.01, 0.1, 1, 10];
const CLIENT_SECONDS = [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60];

/** Counters of the control loops: their work queues and their requests to the API. */
export class LoopMetrics {
  readonly #adds = new Series('counter', 'workqueue_adds_total', 'Runs of queued items.', ['name']);
  readonly #retries = new Series('counter', 'workqueue_retries_total', 'Runs that will be retried.', ['name']);
  readonly #waits = new Histogram(
    'workqueue_queue_duration_seconds',
    'Time from when an item is due to its run.',
    ['name'],
    QUEUE_SECONDS,
  );
  readonly #runs = new Histogram('workqueue_work_duration_seconds', 'Duration of runs.', ['name'], QUEUE_SECONDS);
  readonly #requests = new Series('counter', 'rest_client_requests_total', "The server's requests to itself.", [
    'code',
    'host',
    'method',
  ]);
  readonly #durations = new Histogram(
    'rest_client_request_duration_seconds',
    "Duration of the server's requests to itself.",
    ['host', 'verb'],
    CLIENT_SECONDS,
  );
  readonly #unavailable = new Series(
    'counter',
    'aggregator_unavailable_apiservice_total',
    'Times that an available APIService became unavailable.',
    ['name', 'reason'],
    true,
  );

  started(queue: string, waitedSeconds: number): void {
    this.#adds.add([queue]);
    this.#waits.observe([queue], waitedSeconds);
  }

  finished(queue: string, seconds: number, willRetry: boolean): void {
    this.#runs.observe([queue], seconds);
    if (willRetry) this.#retries.add([queue]);
  }

  request(method: string, code: number, seconds: number): void {
    this.#requests.add([String(code), LOOPBACK_HOST, method]);
    this.#durations.observe([LOOPBACK_HOST, method], seconds);
  }

  becameUnavailable(apiService: string, reason: string): void {
    this.#unavailable.add([apiService, reason]);
  }

  /** Starts series at zero, so that `rate()` sees their first increase. */
  initialize(queues: readonly string[]): void {
    this.#requests.add(['200', LOOPBACK_HOST, 'GET'], 0);
    this.#durations.initialize([LOOPBACK_HOST, 'GET']);
    for (const queue of queues) {
      for (const counter of [this.#adds, this.#retries]) counter.add([queue], 0);
      for (const histogram of [this.#waits, this.#runs]) histogram.initialize([queue]);
    }
  }

  families(): Family[] {
    return [this.#unavailable, this.#durations, this.#requests, this.#adds, this.#waits, this.#retries, this.#runs];
  }
}
