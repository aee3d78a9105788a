/** What a list or watch asks for, apart from its revision. */
import { acceptOf, nameOf, ObjectReader, type View } from './formats.ts';
import type { Predicate } from './model.ts';
import type { Selector } from './selections.ts';
import { collectionPath } from './subjects.ts';

export interface Query extends View {
  /** Empty for all namespaces. */
  namespace: string;
  selector: Selector;
  acceptsGzip: boolean;
}

export type Search = Record<string, string | number | boolean | undefined>;

export function pathOf({ subject, version, namespace, selector, format }: Query, more: Search, verb = ''): string {
  const { labelSelector, fieldSelector } = selector;
  const all = Object.entries({ labelSelector, fieldSelector, includeObject: format.includeObject, ...more });
  const search = new URLSearchParams(
    all.flatMap(([key, value]) => (value === undefined ? [] : [[key, String(value)]])),
  );
  return `${collectionPath(subject, version, namespace, verb)}?${search}`;
}

export const headersOf = ({ format, acceptsGzip }: Query, isList: boolean): Record<string, string> => ({
  accept: acceptOf(format, isList),
  ...(acceptsGzip && { 'accept-encoding': 'gzip' }),
});

export const predicateOf =
  ({ namespace, selector }: Query): Predicate =>
  (state) =>
    (namespace === '' || state.namespace === namespace) && selector.selects(state);

export const readerOf = ({ subject, version, namespace }: Query): ObjectReader =>
  new ObjectReader(version, !subject.isCustom && namespace === '');

/** The ways in which queries differ. A run must check objects under each value. */
export const traitsOf = ({ subject, version, namespace, selector, format }: Query): string[] => [
  `${subject.plural} in ${version.apiVersion}`,
  `format ${nameOf(format)}`,
  `${subject.isCustom ? 'custom' : 'built-in'} selector ${selector.kind}`,
  namespace === '' ? 'all namespaces' : 'one namespace',
];
