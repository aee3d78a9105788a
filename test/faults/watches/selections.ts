/** Every kind of selector, as a query and as a predicate of its own. */
import type { Predicate } from './model.ts';
import { NAMESPACES, type Subject, type Version } from './subjects.ts';
import { NAMES } from './writer.ts';

export interface Selector {
  /** For the count of what was checked. */
  kind: string;
  labelSelector?: string;
  fieldSelector?: string;
  selects: Predicate;
}

const label = (kind: string, labelSelector: string, holds: (labels: Record<string, string>) => boolean): Selector => ({
  kind: `label ${kind}`,
  labelSelector,
  selects: ({ labels }) => holds(labels),
});

const field = (kind: string, fieldSelector: string, selects: Predicate): Selector => ({ kind, fieldSelector, selects });

export const EVERYTHING: Selector = { kind: 'none', selects: () => true };

export const byName = (wanted: string): Selector =>
  field('name =', `metadata.name=${wanted}`, ({ name }) => name === wanted);

const RED = label('=', 'color=red', ({ color }) => color === 'red');

const OF_METADATA: readonly Selector[] = [
  EVERYTHING,
  RED,
  label('=', 'color==green', ({ color }) => color === 'green'),
  label('!=', 'color!=red', ({ color }) => color !== 'red'),
  label('in', 'color in (red,blue)', ({ color }) => color === 'red' || color === 'blue'),
  label('notin', 'color notin (red,blue)', ({ color }) => color !== 'red' && color !== 'blue'),
  label('exists', 'color', ({ color }) => color !== undefined),
  label('absent', '!color', ({ color }) => color === undefined),
  label('>', 'rank>1', ({ rank }) => Number(rank) > 1),
  label('<', 'rank<10', ({ rank }) => Number(rank) < 10),
  label('and label', 'color!=blue,rank', ({ color, rank }) => color !== 'blue' && rank !== undefined),
  byName(NAMES[0]),
  field('name !=', `metadata.name!=${NAMES[0]}`, ({ name }) => name !== NAMES[0]),
];

const OF_NAMESPACE: readonly Selector[] = [
  field('namespace =', `metadata.namespace=${NAMESPACES[0]}`, ({ namespace }) => namespace === NAMESPACES[0]),
  field('namespace !=', `metadata.namespace!=${NAMESPACES[1]}`, ({ namespace }) => namespace !== NAMESPACES[1]),
];

/** An index cannot tell these apart, so their watches may share a stream while they get different events. */
export function byPresence({ fields }: Version): Selector[] {
  if (fields === undefined) return [];
  return [
    field('field present', `${fields[0]}!=`, ({ node }) => node !== ''),
    field('field present', `${fields[1]}!=`, ({ owner }) => owner !== ''),
    field('field absent', `${fields[0]}=`, ({ node }) => node === ''),
  ];
}

function byValue({ fields }: Version): Selector[] {
  if (fields === undefined) return [];
  const [first, second] = fields;
  return [
    field('field =', `${first}=n1`, ({ node }) => node === 'n1'),
    field('field =', `${second}==ann`, ({ owner }) => owner === 'ann'),
    field('field !=', `${first}!=n1`, ({ node }) => node !== 'n1'),
    field('field and field', `${first}!=n2,${second}!=`, ({ node, owner }) => node !== 'n2' && owner !== ''),
    { ...RED, ...field('field and label', `${second}!=bob`, (state) => state.owner !== 'bob' && RED.selects(state)) },
  ];
}

export const selectorsOf = ({ namespaced }: Subject, version: Version): Selector[] => [
  ...OF_METADATA,
  ...(namespaced ? OF_NAMESPACE : []),
  ...byPresence(version),
  ...byValue(version),
];
