/** Whether one route matches a request, and how it ranks among those that do. */
import { trimRight } from '../../util/go-strings.ts';
import { spend } from '../../util/work-meter.ts';
import { capturesOf, exampleOf, matchesWhole } from './patterns.ts';
import type { Route } from './plan.ts';
import type { PodRequest } from './target.ts';

/** For each header and query parameter of a request that rules ask about. */
const VALUE_STEPS = 20;

/** The values of a request by the key of a `Condition`. They are collected only if a rule has conditions. */
export type Values = () => ReadonlyMap<string, string>;

export const NO_VALUES: Values = () => new Map();

/** `extra`: headers that rules may match, although the edge sets them only on delivery. */
export function valuesOf(method: string, request: PodRequest, extra: Record<string, string>): Values {
  let values: Map<string, string> | undefined;
  const collect = (): Map<string, string> => {
    const headers = Object.entries({ ...request.headers, ...extra });
    // Of a repeated parameter, the first counts.
    const query = [...new URLSearchParams(request.target.query)].reverse();
    spend(VALUE_STEPS * (headers.length + query.length));
    return new Map([
      ['method', method],
      ...headers.map(([name, value]) => [`header ${name}`, value] as const),
      ...query.map(([name, value]) => [`query ${name}`, value] as const),
    ]);
  };
  return () => (values ??= collect());
}

/** The values of a request that a route probably matches. */
export const exampleValuesOf = ({ http }: Route): ReadonlyMap<string, string> =>
  new Map([
    ['method', 'GET'],
    ...(http?.conditions ?? []).map(
      ({ key, value, isPattern }) => [key, isPattern ? exampleOf(value) : value] as const,
    ),
  ]);

export const meetsConditions = ({ http }: Route, values: Values): boolean =>
  (http?.conditions ?? []).every(({ key, value, isPattern }) => {
    const given = values().get(key);
    spend(1 + (value.length >> 3));
    return given !== undefined && (isPattern ? matchesWhole(value, given) : given === value);
  });

/** `usesRegex`: an Ingress has made all paths of the Ingresses on the host regular expressions. */
export const isPatternIn = ({ type, http }: Route, usesRegex: boolean): boolean =>
  http === undefined ? usesRegex : type === 'RegularExpression';

export const literalOf = ({ path, type }: Route): string => (type === 'Exact' ? path : trimRight(path, '/'));

/** Undefined unless the path matches. Only the patterns of Ingresses capture. */
export function pathCaptures(route: Route, usesRegex: boolean, requested: string): string[] | undefined {
  if (route.type === 'RegularExpression') return matchesWhole(route.path, requested) ? [] : undefined;
  if (isPatternIn(route, usesRegex)) return capturesOf(route.path, requested);
  const path = literalOf(route);
  return requested === path || (route.type !== 'Exact' && requested.startsWith(`${path}/`)) ? [] : undefined;
}

/** A path that the route probably matches. */
export const examplePathOf = (route: Route, usesRegex = route.usesRegex): string =>
  isPatternIn(route, usesRegex) ? exampleOf(route.path) : route.path;

/** The higher one wins: an exact path, a pattern of an HTTPRoute, the longest path, and then the most conditions. */
export function rankOf(route: Route, usesRegex: boolean): number[] {
  const [isPattern, isExact] = [isPatternIn(route, usesRegex), route.type === 'Exact'];
  const kind = isExact && !isPattern ? 2 : Number(route.type === 'RegularExpression');
  const { length } = isPattern ? route.path : literalOf(route);
  return [kind, length, Number(isExact), ...(route.http?.specificity ?? [0, 0, 0])];
}

/** Whether the first number that differs is higher. */
export function outranks(rank: readonly number[], other: readonly number[]): boolean {
  const at = rank.findIndex((value, i) => value !== other[i]);
  return at >= 0 && rank[at]! > other[at]!;
}
