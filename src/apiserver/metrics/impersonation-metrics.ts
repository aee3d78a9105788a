import { type Family, Histogram, Series } from './prometheus.ts';

const BUCKETS = Array.from({ length: 15 }, (_, i) => 0.001 * 2 ** i);
const LABELS = ['decision', 'mode'];

/** A counter and the histogram of the same events. */
class TimedCounter {
  readonly #total: Series;
  readonly #durations: Histogram;

  constructor(name: string, what: string) {
    this.#total = new Series('counter', `${name}_total`, `${what}.`, LABELS);
    this.#durations = new Histogram(`${name}_duration_seconds`, `${what}, by duration.`, LABELS, BUCKETS);
  }

  /** `verb` is that of the mode, or empty if there is none. */
  count(verb: string, allowed: boolean, milliseconds: number): void {
    const values = [allowed ? 'allowed' : 'denied', verb === 'impersonate' ? 'legacy' : (verb.split(':')[1] ?? '')];
    this.#total.add(values);
    this.#durations.observe(values, milliseconds / 1000);
  }

  families(): Family[] {
    return [this.#durations, this.#total];
  }
}

/** Metrics of constrained impersonation, under upstream's names and labels. */
export class ImpersonationMetrics {
  readonly attempts: TimedCounter = new TimedCounter('apiserver_impersonation_attempts', 'Attempts to impersonate');
  readonly checks: TimedCounter = new TimedCounter(
    'apiserver_impersonation_authorization_attempts',
    'Authorization checks for impersonation',
  );

  families(): Family[] {
    return [...this.attempts.families(), ...this.checks.families()];
  }
}
