/** Lists, with every consistency and with pages. */
import { buffer } from 'node:stream/consumers';
import type { Random } from '../random.ts';
import { decode } from './formats.ts';
import { headersOf, pathOf, type Query, readerOf, type Search } from './query.ts';
import { PATIENCE_MS, RETRY_MS } from './target.ts';
import { bodyOf, Rejection } from './transports.ts';
import type { Scene } from './writer.ts';

/** Each gets a revision that has been reached. */
export const CONSISTENCIES = {
  unset: (): Search => ({}),
  zero: (): Search => ({ resourceVersion: 0 }),
  exact: (resourceVersion: number): Search => ({ resourceVersion, resourceVersionMatch: 'Exact' }),
  'not older than': (resourceVersion: number): Search => ({
    resourceVersion,
    resourceVersionMatch: 'NotOlderThan',
  }),
};

export interface ListPlan extends Query {
  consistency: keyof typeof CONSISTENCIES;
  limit: number | undefined;
}

export interface Listing {
  plan: ListPlan;
  path: string;
  /** The revision that the consistency got. */
  from: number;
  /** On the model's clock. */
  sent: number;
  /** One for each page. */
  revisions: number[];
  texts: string[];
  defect?: string;
}

/** Starts over until all pages have come. */
export async function list(scene: Scene, random: Random, plan: ListPlan): Promise<Listing> {
  const { model, target } = scene;
  const history = model.of(plan.subject);
  const from = Math.max(history.origin, history.floor() - random.below(50));
  const path = pathOf(plan, { ...CONSISTENCIES[plan.consistency](from), limit: plan.limit });
  for (const deadline = Date.now() + PATIENCE_MS; ; await target.pause(RETRY_MS)) {
    const listing: Listing = { plan, path, from, sent: model.tick(), revisions: [], texts: [] };
    try {
      await readPages(scene, listing);
      return listing;
    } catch (error) {
      if (error instanceof Rejection || Date.now() > deadline) return { ...listing, defect: String(error) };
    }
  }
}

async function readPages({ target }: Scene, { plan, path, revisions, texts }: Listing): Promise<void> {
  for (let next: string | undefined = path; next !== undefined;) {
    const signal = AbortSignal.timeout(PATIENCE_MS / 3);
    const bytes = await buffer(await bodyOf(await target.fetch(next, { headers: headersOf(plan, true), signal })));
    try {
      const page = decode(plan.format, bytes);
      revisions.push(Number(page.metadata.resourceVersion));
      texts.push(...readerOf(plan).read(page));
      next = page.metadata.continue ? pathOf(plan, { limit: plan.limit, continue: page.metadata.continue }) : undefined;
    } catch (error) {
      throw new Rejection(`${error}, in ${next}`);
    }
  }
}
