import { elapsedSince } from '../../util/elapsed.ts';

/** A replica that has responded this recently gets a call's whole timeout, so that a busy one is not taken for lost. */
const RECENT_MS = 10_000;
/** How long the result of a survey stands. */
const SURVEY_MS = 4_000;
/** A replica may be this much later than a majority, or twice as much as the majority took. */
const GRACE_MS = 400;
const NEARER_MS = 40;
const CONFIRMED_MS = 30_000;

const isWithin = (ms: number, at: number | undefined): boolean => at !== undefined && elapsedSince(at) < ms;

/**
 * Tracks when a shard's replicas last responded. A *survey* calls all of them at once. A replica counts as silent only
 * after a majority has responded, so a slow network or isolate does not make a healthy replica look lost.
 */
export class Contact {
  readonly #heardAt = new Map<number, number>();
  /** The delays of the responses, in their order. */
  #survey: { at: number; delays: Map<number, number>; isRefuted?: true } | undefined;
  #confirmedAt: number | undefined;

  get isFirst(): boolean {
    return this.#heardAt.size === 0;
  }

  /** Whether a majority has lately agreed on the leader. */
  get isConfirmed(): boolean {
    return isWithin(CONFIRMED_MS, this.#confirmedAt);
  }

  confirm(): void {
    this.#confirmedAt = Date.now();
  }

  heard(id: number): void {
    this.#heardAt.set(id, Date.now());
    if (this.#survey?.delays.has(id) === false) this.#survey.delays.set(id, Date.now() - this.#survey.at);
  }

  /** Makes the next call to this replica go out, and start a new survey if it is slow. */
  forget(id: number): void {
    this.#heardAt.delete(id);
    this.#survey = undefined;
  }

  isRecent(id: number): boolean {
    return isWithin(RECENT_MS, this.#heardAt.get(id));
  }

  /** False if the last survey is still valid. */
  beginSurvey(): boolean {
    if (isWithin(SURVEY_MS, this.#survey?.at)) return false;
    this.#survey = { at: Date.now(), delays: new Map() };
    return true;
  }

  /** Whether a majority of `members` responded to the survey a grace period ago, and replica `id` has not. */
  isSilent(id: number, members: number): boolean {
    if (this.#survey === undefined || this.isRecent(id) || !isWithin(SURVEY_MS, this.#survey.at)) return false;
    const majorityMs = [...this.#survey.delays.values()][members >> 1] ?? Infinity;
    return Date.now() - this.#survey.at >= majorityMs + Math.max(GRACE_MS, 2 * majorityMs);
  }

  /** A measurement has found no replica much nearer: the others were only slow to start. */
  refuteNearest(): void {
    if (this.#survey !== undefined) this.#survey.isRefuted = true;
  }

  /** The replica that responded to the survey well before the others. */
  get nearest(): number | undefined {
    if (this.#survey?.isRefuted) return undefined;
    const [first, second] = this.#survey?.delays ?? [];
    return first && (second?.[1] ?? Infinity) - first[1] > NEARER_MS ? first[0] : undefined;
  }
}
