/** The watches and lists of a seed. Every seed has every resource, selector and format, in other combinations. */
import type { Random } from '../random.ts';
import { listFormatsOf, watchFormatsOf } from './formats.ts';
import { CONSISTENCIES, type ListPlan } from './lister.ts';
import type { Query } from './query.ts';
import { byName, byPresence, EVERYTHING, type Selector, selectorsOf } from './selections.ts';
import { BLOBS, NAMESPACES, SUBJECTS, type Subject, type Version } from './subjects.ts';
import { STARTS, type Start, type WatchPlan } from './watcher.ts';
import { NAMES } from './writer.ts';

/** Enough identical watches for the server to treat them as many. */
const CROWD = 10;
const HABITS: readonly WatchPlan['habit'][] = [
  'steady',
  'deprecated path',
  'drops its connection',
  'slow reader',
  'times out',
];

const versionsOf = (subject: Subject) => subject.versions.map((version) => ({ subject, version }));
const VERSIONS = SUBJECTS.flatMap(versionsOf);

/** Takes each item once in a random order, and then starts over. */
function dealer(random: Random): <T>(name: string, items: readonly T[]) => T {
  const decks = new Map<string, number[]>();
  return (name, items) => {
    if (!decks.get(name)?.length) decks.set(name, [...items.keys()]);
    const deck = decks.get(name)!;
    return items[deck.splice(random.below(deck.length), 1)[0]!]!;
  };
}

/** Selectors on namespaces are for all namespaces, since they could otherwise select nothing. */
const namespacesFor = ({ namespaced }: Subject, { kind }: Selector): string[] =>
  namespaced && !kind.startsWith('namespace') ? ['', ...NAMESPACES] : [''];

export function planWatches(random: Random, hasWebSockets: boolean): WatchPlan[] {
  const deal = dealer(random);
  const starts = Object.keys(STARTS) as Start[];
  const watch = (subject: Subject, version: Version, selector: Selector): WatchPlan => ({
    subject,
    version,
    selector,
    namespace: random.pick(namespacesFor(subject, selector)),
    format: deal(`${subject.plural} formats`, watchFormatsOf(subject)),
    acceptsGzip: random.below(3) === 0,
    start: 'exact',
    hasBookmarks: random.below(2) === 0,
    usesWebSocket: hasWebSockets && random.below(5) === 0,
    habit: deal('habits', HABITS),
  });
  /** Each changes one input, or none. */
  const variations: ((plan: WatchPlan) => Partial<WatchPlan>)[] = [
    () => ({}),
    () => ({ start: deal('starts', starts) }),
    ({ subject }) => ({ format: random.pick(watchFormatsOf(subject)) }),
    ({ subject, selector }) => ({ namespace: random.pick(namespacesFor(subject, selector)) }),
    ({ subject, selector, version }) => ({
      version:
        random.pick(subject.versions.filter(({ fields }) => fields || !selector.kind.startsWith('field'))) ?? version,
    }),
    ({ acceptsGzip }) => ({ acceptsGzip: !acceptsGzip }),
  ];
  const plans = VERSIONS.flatMap(({ subject, version }) => {
    const common = { ...watch(subject, version, EVERYTHING), habit: 'steady' as const };
    const each = selectorsOf(subject, version).map((selector) => watch(subject, version, selector));
    const varied = each
      .filter(() => random.below(3) === 0)
      .map((plan) => ({ ...plan, ...deal('variations', variations)(plan) }));
    // Three times, so that some meet in one isolate of several.
    const alike = subject.isCustom ? [0, 1, 2].flatMap(() => byPresence(version)) : [];
    return [...each, ...varied, ...alike.map((selector) => ({ ...common, selector }))];
  });
  const { subject, version } = random.pick(VERSIONS.filter(({ subject }) => !subject.isCustom));
  const base = { ...watch(subject, version, EVERYTHING), namespace: NAMESPACES[0], usesWebSocket: false };
  const large = {
    ...watch(BLOBS, BLOBS.versions[0]!, EVERYTHING),
    format: { encoding: 'json' as const },
    usesWebSocket: false,
  };
  return [
    ...plans,
    ...[...HABITS, ...HABITS].map((habit, i) => ({
      ...large,
      habit,
      start: i < HABITS.length ? large.start : ('initial events' as const),
    })),
    { ...large, habit: 'slow reader', usesWebSocket: hasWebSockets },
    ...Array.from({ length: CROWD }, () => ({ ...base, habit: deal('habits', HABITS) })),
    ...NAMES.map((name) => ({ ...base, selector: byName(name), habit: deal('habits', HABITS) })),
    ...watchFormatsOf(subject).map((format) => ({ ...base, format, usesWebSocket: hasWebSockets })),
    ...starts.flatMap((start) =>
      [true, false].flatMap((hasBookmarks): WatchPlan[] => {
        const { subject, version } = deal('versions', VERSIONS);
        const selector = random.pick(selectorsOf(subject, version));
        const dropping = { start, hasBookmarks, habit: 'drops its connection' as const, acceptsGzip: true };
        return [
          { ...base, ...dropping },
          { ...watch(subject, version, selector), start, hasBookmarks },
        ];
      }),
    ),
  ];
}

/** Half of them repeat another's query, so that the server may share a read. */
export function listPlanner(random: Random): () => ListPlan[] {
  const deal = dealer(random);
  const consistencies = Object.keys(CONSISTENCIES) as ListPlan['consistency'][];
  return () => {
    const { subject, version } = deal('versions', [...VERSIONS, ...versionsOf(BLOBS)]);
    const selector = deal(`${subject.plural} ${version.apiVersion}`, selectorsOf(subject, version));
    const query: Omit<Query, 'format'> = {
      subject,
      version,
      selector,
      namespace: random.pick(namespacesFor(subject, selector)),
      acceptsGzip: random.below(2) === 0,
    };
    const options = {
      consistency: deal('consistencies', consistencies),
      limit: deal('limits', [undefined, undefined, 3]),
    };
    return [0, 1].map(() => ({
      ...query,
      ...options,
      format: deal(`${subject.plural} formats`, listFormatsOf(subject)),
    }));
  };
}
