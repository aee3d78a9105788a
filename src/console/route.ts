/** The page is named by the URL's fragment, so that one static file serves every link. */
import { type Signal, signal } from '@preact/signals';

export interface Route {
  segments: string[];
  query: URLSearchParams;
}

export type Query = Record<string, string | number | boolean | null | undefined>;

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function currentRoute(): Route {
  const [path = '', ...query] = location.hash.slice(1).split('?');
  return { segments: path.split('/').filter(Boolean).map(decode), query: new URLSearchParams(query.join('?')) };
}

export const route: Signal<Route> = signal(currentRoute());

addEventListener('hashchange', () => {
  route.value = currentRoute();
});

/** With its question mark. Empty values are left out. */
export function queryString(query: Query): string {
  const entries = Object.entries(query).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  return entries.length === 0 ? '' : `?${new URLSearchParams(entries)}`;
}

export function href(segments: readonly string[], query: Query = {}): string {
  return `#/${segments.map(encodeURIComponent).join('/')}${queryString(query)}`;
}

/** Adds no entry to the history. */
export function replaceRoute(target: string): void {
  history.replaceState(null, '', target);
  route.value = currentRoute();
}

export const param = (name: string): string => route.value.query.get(name) ?? '';

/** The current page with other parameters. Its table returns to the first rows. */
export const withParams = (changes: Query): string =>
  href(route.value.segments, { ...Object.fromEntries(route.value.query), page: undefined, ...changes });

export const setParams = (changes: Query): void => replaceRoute(withParams(changes));
