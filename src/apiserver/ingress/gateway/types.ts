/** The rules of an HTTPRoute, as the edge applies them. */
import type { Problem } from '../../resources/pod-warnings.ts';
import type { Backend } from '../services.ts';

/** What a match asks of a request besides its path. */
export interface Condition {
  /** `method`, `header NAME` with the name in lower case, or `query NAME`. */
  key: string;
  value: string;
  isPattern: boolean;
}

/** Names are in lower case. */
export interface HeaderChanges {
  set: [name: string, value: string][];
  add: [name: string, value: string][];
  remove: string[];
}

export interface PathChange {
  replaces: 'path' | 'prefix';
  /** Escaped. */
  value: string;
}

export interface Cors {
  allowOrigins: string[];
  allowMethods: string[];
  allowHeaders: string[];
  exposeHeaders: string[];
  allowCredentials: boolean;
  maxAge: number;
}

export interface Rewrite {
  hostname?: string | undefined;
  path?: PathChange | undefined;
}

export interface RedirectFilter extends Rewrite {
  scheme?: 'http' | 'https' | undefined;
  port?: number | undefined;
  statusCode: number;
}

export interface Filters {
  request?: HeaderChanges;
  response?: HeaderChanges;
  redirect?: RedirectFilter;
  rewrite?: Rewrite;
  cors?: Cors;
}

/** In milliseconds. Zero means none. */
export interface Timeouts {
  request: number;
  backendRequest: number;
}

export interface WeightedBackend {
  backend: Backend;
  weight: number;
  filters: Filters;
  /** Why its share of the requests gets 500. */
  fault: Problem | undefined;
}

export interface HttpRule {
  /** As messages name it. */
  title: string;
  filters: Filters;
  backends: WeightedBackend[];
  timeouts: Timeouts;
  /** Why it responds with 500, as a clause about the rule. */
  refusal: string | undefined;
}

/** What a route of an HTTPRoute has beyond that of an Ingress. */
export interface HttpMatch {
  rule: HttpRule;
  conditions: Condition[];
  /** The numbers of its methods, headers and query parameters. */
  specificity: readonly [number, number, number];
  /** By the age and name of the HTTPRoute, and then the order of its rules. */
  order: number;
}
