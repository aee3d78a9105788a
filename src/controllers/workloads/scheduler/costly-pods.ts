import type { ControllerClient } from '../../runtime/client.ts';
import type { PendingPod, Shape } from './summaries.ts';

const NOTE = 'scheduler/costly';
/** Upstream's `podMaxInUnschedulablePodsDuration`. */
const RETRY_MS = 5 * 60_000;

const keyOf = ({ uid, object }: PendingPod): string => `${uid} ${object.metadata.generation}`;

/** Remembers the pods that reached the work limit. Evaluating them in every run would delay each of the others. */
export class CostlyPods {
  /** What this run does not evaluate. Planning adds to it. */
  readonly shapes: Set<Shape>;
  readonly #pending: readonly PendingPod[];
  readonly #retryAt = new Map<Shape, number>();

  private constructor(pending: readonly PendingPod[], stored: ReadonlyMap<string, number>, now: number) {
    for (const pod of stored.size > 0 ? pending : []) {
      const retryAt = stored.get(keyOf(pod)) ?? 0;
      if (retryAt > now) this.#retryAt.set(pod.shape, retryAt);
    }
    this.#pending = pending;
    this.shapes = new Set(this.#retryAt.keys());
  }

  static async load(cluster: ControllerClient, pending: readonly PendingPod[]): Promise<CostlyPods> {
    return new CostlyPods(pending, new Map(await cluster.notes.get<[string, number][]>(NOTE)), cluster.now);
  }

  /** When a skipped pod is evaluated again, since the cluster may have changed. */
  get nextRetry(): number {
    return Math.min(...this.#retryAt.values());
  }

  /** One pod stands for all of its shape. */
  async save(cluster: ControllerClient): Promise<void> {
    const pods = new Map(this.#pending.filter(({ shape }) => this.shapes.has(shape)).map((pod) => [pod.shape, pod]));
    const entries = [...pods].map(([shape, pod]) => [keyOf(pod), this.#retryAt.get(shape) ?? cluster.now + RETRY_MS]);
    await cluster.notes.set(NOTE, entries.length > 0 ? entries : undefined);
  }
}
