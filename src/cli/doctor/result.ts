/** What a check observed, or why it does not apply. A check that fails throws. */
export type Outcome = string | { skipped: string };

/** Something that the edge rig assumes of Cloudflare, and what a check has found. */
export interface Assumption {
  name: string;
  assumed: string;
  observed: string;
}

export interface Result {
  name: string;
  status: 'ok' | 'failed' | 'skipped';
  detail: string;
  assumptions?: Assumption[];
}

export const interrupted = (name: string): Result => ({ name, status: 'failed', detail: 'interrupted' });

export const skipped = (name: string, detail: string): Result => ({ name, status: 'skipped', detail });

/** With a signal, an error after it was aborted counts as the interruption. */
export async function resultOf(name: string, running: Promise<Outcome>, signal?: AbortSignal): Promise<Result> {
  try {
    const outcome = await running;
    return typeof outcome === 'string' ? { name, status: 'ok', detail: outcome } : skipped(name, outcome.skipped);
  } catch (error) {
    return signal?.aborted ? interrupted(name) : { name, status: 'failed', detail: (error as Error).message };
  }
}
