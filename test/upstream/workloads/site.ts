/** One seed's namespace in one of the two clusters, and the trouble that is in force there. */
import type { Api, Tree } from '../../e2e/api.ts';
import type { Kind, Mirror } from './mirror.ts';
import type { Nodes } from './nodes.ts';
import type { Rule } from './webhook.ts';

export interface Side {
  name: 'gunwale' | 'reference';
  api: Api;
  mirror: Mirror;
  nodes: Nodes;
  /** By namespace. */
  sites: Map<string, Site>;
}

export const imageOf = (spec: Tree): string => spec.containers[0].image;
export const isDeleting = (object: Tree): boolean => object.metadata.deletionTimestamp !== undefined;
export const isFinished = (pod: Tree): boolean => ['Succeeded', 'Failed'].includes(pod.status.phase);
export const isActive = (pod: Tree): boolean => !isDeleting(pod) && !isFinished(pod);
export const indexOf = (pod: Tree): string | undefined =>
  pod.metadata.annotations?.['batch.kubernetes.io/job-completion-index'];
export const hasCondition = (object: Tree, wanted: string): boolean =>
  object.status?.conditions?.some(({ type, status }: Tree) => type === wanted && status === 'True') === true;
export const isReady = (object: Tree): boolean => hasCondition(object, 'Ready');

export class Site {
  readonly side: Side;
  readonly api: Api;
  readonly namespace: string;
  /** The label of the nodes that its pods run on. */
  readonly pool: string;
  readonly rules = new Set<Rule>();
  /** Uids of pods: those that fail their probe, that a rule singles out, and that the test deleted. */
  readonly unready = new Set<string>();
  readonly singledOut = new Set<string>();
  readonly deleted = new Set<string>();
  /** The phases in which Job pods are to end, by uid. */
  readonly exits = new Map<string, string>();
  /** Broken invariants. */
  readonly faults: string[] = [];
  holdsTerminations = false;
  finishesJobs = false;
  /** Writes that the webhook is delaying. */
  delayed = 0;
  /** Writes that it has rejected since the last change, apart from events. */
  rejected = 0;
  lastWrite = Date.now();

  constructor(side: Side, namespace: string, pool: string) {
    this.side = side;
    this.api = side.api;
    this.namespace = namespace;
    this.pool = pool;
    side.sites.set(namespace, this);
    side.mirror.listen(namespace, () => (this.lastWrite = Date.now()));
  }

  all(kind: Kind): Tree[] {
    return this.side.mirror.all(kind, this.namespace);
  }

  /** Whether a quota or the webhook may reject a write that matters. */
  get isObstructed(): boolean {
    return (
      this.all('quota').length > 0 || [...this.rules].some(({ target, code }) => code && target !== 'create-events')
    );
  }

  report(fault: string): void {
    const line = `${this.side.name}: ${fault}`;
    if (!this.faults.includes(line)) this.faults.push(line);
  }
}
