/** Gives both schedulers a hard claim. Whatever kube-scheduler decides within its time limit, Gunwale must decide too. */
import { isDeepStrictEqual } from 'node:util';
import { type Api, pause, type Tree } from '../../e2e/api.ts';
import { succeeded } from '../workloads/mirror.ts';
import { faultsOf } from './checker.ts';
import { CATCH_UP_MS, itemsOf, outcomeOf, writerOf } from './compare.ts';
import type { HardScenario } from './hard-scenario.ts';
import { claimsOf, createSite, createStep, podsOf } from './site.ts';

/** Several times kube-scheduler's limit. */
const PATIENCE_MS = 60_000;

type Verdict = 'placed' | 'impossible' | 'stopped';

export type HardTally = Record<'ours' | 'theirs', Partial<Record<Verdict, number>>>;

function verdictOf({ isPlaced, words = [] }: Tree = {}): Verdict | undefined {
  if (isPlaced) return 'placed';
  if (words.some((one: string) => one.includes('timed out trying to allocate devices'))) return 'stopped';
  return words.includes('cannot allocate all claims') ? 'impossible' : undefined;
}

async function decide(api: Api, { name, steps: [step] }: HardScenario): Promise<Tree> {
  await createStep(writerOf(api), name, step!);
  for (const deadline = Date.now() + PATIENCE_MS; ; await pause(100)) {
    const outcome = await outcomeOf(api, name, step!);
    // Its retries would delay the next seed.
    if (verdictOf(outcome) && !outcome.isPlaced) await succeeded(api.delete(`${podsOf(name)}/pod`));
    if (verdictOf(outcome)) return outcome;
    if (Date.now() > deadline) throw new Error(`no decision: ${JSON.stringify(outcome)}`);
  }
}

export async function compareHard(
  sides: readonly [ours: Api, theirs: Api],
  scenario: HardScenario,
  tally: HardTally,
): Promise<void> {
  const { name, family, leaksCounters } = scenario;
  await Promise.all(sides.map((api) => createSite(writerOf(api), scenario)));
  await pause(CATCH_UP_MS);
  const outcomes = { ours: await decide(sides[0], scenario), theirs: await decide(sides[1], scenario) };
  const [ours, theirs] = (['ours', 'theirs'] as const).map((side) => {
    const verdict = verdictOf(outcomes[side])!;
    tally[side][verdict] = (tally[side][verdict] ?? 0) + 1;
    return verdict;
  });
  console.log(`${name} (${family}): gunwale ${ours}, reference ${theirs}`);
  const faults = faultsOf(scenario, await itemsOf(sides[0], claimsOf(name)), await itemsOf(sides[0], podsOf(name)));
  const agrees = leaksCounters
    ? theirs !== 'placed' || ours === 'placed'
    : theirs === 'stopped' || (ours === theirs && isDeepStrictEqual(outcomes.ours.claims, outcomes.theirs.claims));
  if (!agrees)
    faults.push(`gunwale:   ${JSON.stringify(outcomes.ours)}`, `reference: ${JSON.stringify(outcomes.theirs)}`);
  if (faults.length > 0) throw new Error(faults.join('\n'));
}
