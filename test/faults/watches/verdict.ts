/** Compares one response with the model. No write may be in flight. */
import { expectedText, nameOf } from './formats.ts';
import type { Listing } from './lister.ts';
import type { Expected, History } from './model.ts';
import { predicateOf } from './query.ts';
import type { Recording } from './watcher.ts';

export interface Verdict {
  violation?: string;
  /** Whether the response has every event up to the last write. */
  isComplete: boolean;
}

/** `matched`: how many events were right. */
type Comparison = Verdict & { matched: number };

/**
 * A response must be a prefix of what the model gives for one start revision. Where the server chooses that revision, any
 * that the request allows will do.
 */
export function judgeWatch(recording: Recording, history: History): Verdict {
  const { path, plan, defect } = recording;
  const describe = (violation: string) => ({
    violation: `${path} ${formatOf(recording)}: ${violation}`,
    isComplete: false,
  });
  if (defect !== undefined) return describe(defect);
  const [lowest, highest] = startRange(recording, history);
  const selects = predicateOf(plan);
  const changes = history.eventsAfter(lowest, selects);
  let closest: Comparison | undefined;
  // The latest start expects the fewest events. If that response is not complete, no other is.
  for (let passed = changes.findLastIndex(({ revision }) => revision <= highest) + 1; passed >= 0; passed--) {
    const start = changes[passed - 1]?.revision ?? lowest;
    const initial = hasInitialEvents(recording) ? history.stateAt(start, selects) : undefined;
    const comparison = compare(recording, start, initial, changes.slice(passed));
    if (comparison.violation === undefined) return comparison;
    if (comparison.matched > (closest?.matched ?? -1)) closest = comparison;
  }
  return describe(closest!.violation!);
}

const formatOf = ({ plan, transport }: Recording): string => `(${nameOf(plan.format)}, ${transport})`;

const hasInitialEvents = ({ start }: Recording): boolean => start !== 'exact' && start !== 'no initial events';

function startRange({ start, from, sent, begun }: Recording, history: History): [lowest: number, highest: number] {
  if (start === 'exact') return [from, from];
  if (start === 'zero') return [0, Infinity];
  if (start === 'initial events, not older than') return [from, Infinity];
  return [history.floor(sent), start === 'no initial events' ? history.ceiling(begun) : Infinity];
}

function compare(
  recording: Recording,
  start: number,
  initial: Expected[] | undefined,
  changes: Expected[],
): Comparison {
  const { plan, events } = recording;
  const expected = [...(initial ?? []), ...changes];
  const line = (event: Expected | undefined): string =>
    event ? `${event.type} ${event.revision} ${expectedText(plan, event)}` : 'nothing';
  let awaitsEnd = initial !== undefined && plan.hasBookmarks;
  let [at, reached] = [0, recording.start === 'no initial events' ? 0 : start];
  for (const [matched, { type, revision, text, endsInitial }] of events.entries()) {
    const wrong = (wanted: string): Comparison => ({
      violation: `event ${matched} from revision ${start} is ${type} ${revision} ${text}; expected ${wanted}`,
      isComplete: false,
      matched,
    });
    const isInitial = at < (initial?.length ?? 0);
    if (endsInitial !== (awaitsEnd && !isInitial))
      return wrong(endsInitial ? line(expected[at]) : 'the end of the initial events');
    if (endsInitial) awaitsEnd = false;
    if (type !== 'BOOKMARK') {
      if (`${type} ${revision} ${text}` !== line(expected[at])) return wrong(line(expected[at]));
      at++;
    } else if (!plan.hasBookmarks) return wrong('no bookmark');
    else if (isInitial || revision >= (expected[at]?.revision ?? Infinity)) return wrong(line(expected[at]));
    if (isInitial) continue;
    if (revision < reached) return wrong(`no revision below ${reached}`);
    reached = revision;
  }
  return { isComplete: at === expected.length && !awaitsEnd, matched: events.length };
}

/** Returns the violation. */
export function judgeList(listing: Listing, history: History): string | undefined {
  const violation = listing.defect ?? revisionViolation(listing, history) ?? itemViolation(listing, history);
  return violation && `${listing.path} (${nameOf(listing.plan.format)}): ${violation}`;
}

function revisionViolation({ plan, from, sent, revisions }: Listing, history: History): string | undefined {
  const revision = revisions[0]!;
  if (revisions.some((other) => other !== revision)) return `its pages have the revisions ${revisions}`;
  const lowest = { unset: history.floor(sent), zero: 1, exact: from, 'not older than': from }[plan.consistency];
  const isRight = plan.consistency === 'exact' ? revision === from : revision >= lowest;
  return isRight ? undefined : `its revision is ${revision}; expected ${lowest}`;
}

function itemViolation({ plan, revisions, texts }: Listing, history: History): string | undefined {
  const expected = history.stateAt(revisions[0]!, predicateOf(plan)).map((item) => expectedText(plan, item));
  for (let i = 0; i < Math.max(texts.length, expected.length); i++)
    if (texts[i] !== expected[i])
      return `item ${i} at revision ${revisions[0]} is ${texts[i]}; expected ${expected[i]}`;
  return undefined;
}
