/** The terms in which the report, the console and the Cluster's condition state a verdict. */
import { NEVER } from '../../apiserver/resources/health/pods.ts';

export interface Subject {
  kind: string;
  /** Empty for a webhook or an aggregated API. */
  namespace: string;
  name: string;
}

/** From best to worst. `starting` may still go either way, and `waiting` is held back on purpose or making progress. */
export const STATES = ['waiting', 'starting', 'failed'] as const;
export type State = (typeof STATES)[number];

export interface Judgement {
  state: State;
  causes: string[];
}

export interface Finding extends Subject, Judgement {
  status: string;
}

export const labelOf = ({ kind, namespace, name }: Subject): string => `${kind} ${namespace && `${namespace}/`}${name}`;

/** Of `NAMESPACE/KIND/NAME`. */
export function subjectOf(id: string): Subject {
  const [namespace = '', kind = '', ...name] = id.split('/');
  return { kind, namespace, name: name.join('/') };
}

/** The worst state, with the causes of all that have it. */
export function worstOf(all: readonly Judgement[]): Judgement | undefined {
  const state = STATES.findLast((one) => all.some((judgement) => judgement.state === one));
  return state && { state, causes: all.flatMap((one) => (one.state === state ? one.causes : [])) };
}

const NOUNS = {
  workload: 'workloads',
  Ingress: 'Ingresses',
  HTTPRoute: 'HTTPRoutes',
  Service: 'Services',
  webhook: 'webhooks',
  API: 'APIs',
} as const;

function nounOf({ kind, namespace }: Subject): keyof typeof NOUNS {
  if (namespace !== '') return kind === 'Ingress' || kind === 'HTTPRoute' || kind === 'Service' ? kind : 'workload';
  return kind === 'APIService' ? 'API' : 'webhook';
}

/** Such as "2 workloads and 1 Ingress are failing". It names none of them. Empty for none. */
export function countOf(subjects: readonly Subject[], predicate: string): string {
  const groups = Map.groupBy(subjects, nounOf);
  const parts = Object.entries(NOUNS).flatMap(([noun, plural]) => {
    const count = groups.get(noun as keyof typeof NOUNS)?.length ?? 0;
    return count === 0 ? [] : `${count} ${count === 1 ? noun : plural}`;
  });
  const listed = [parts.slice(0, -1).join(', '), parts.at(-1)].filter(Boolean).join(' and ');
  return listed && `${listed} ${subjects.length === 1 ? 'is' : 'are'} ${predicate}`;
}

/** The time of a verdict. It notes when that could change although no object does. */
export class Clock {
  readonly now: number;
  /** The first deadline that has not passed. */
  next: number = Number.POSITIVE_INFINITY;
  /** The verdict depends on events or on responses, which no write announces. */
  needsPolling = false;

  constructor(now: number) {
    this.now = now;
  }

  isBefore(time: number | undefined): boolean {
    if (time === undefined || time <= this.now) return false;
    if (time < NEVER) this.next = Math.min(this.next, time);
    return true;
  }

  hasPassed(time: number | undefined): boolean {
    return time !== undefined && !this.isBefore(time);
  }
}
