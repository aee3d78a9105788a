import type { ControllerClient } from '../../runtime/client.ts';
import type { DeviceState } from './device-state.ts';
import { PodClaims } from './pod-claims.ts';
import type { PendingPod, Shape } from './summaries.ts';

const NOTE = 'scheduler/costly';
/** Upstream's `podMaxInUnschedulablePodsDuration`. */
const RETRY_MS = 5 * 60_000;

/** Remembers the pods that reached the work limit. Evaluating them in every run would delay each of the others. */
export class CostlyPods {
  /** When a skipped pod is evaluated again, since the cluster may have changed. */
  nextRetry: number = Infinity;
  readonly #devices: DeviceState | undefined;
  /** One pod stands for all of its shape that have the same kind of claims. */
  readonly #known = new Map<Shape, Map<string | undefined, { key: string; retryAt?: number }>>();

  constructor(devices?: DeviceState) {
    this.#devices = devices;
  }

  static async load(
    cluster: ControllerClient,
    pending: readonly PendingPod[],
    devices: DeviceState | undefined,
  ): Promise<CostlyPods> {
    const [costly, stored] = [new CostlyPods(devices), new Map(await cluster.notes.get<[string, number][]>(NOTE))];
    for (const pod of stored.size > 0 ? pending : []) {
      const claims = PodClaims.of(devices, pod);
      const retryAt = stored.get(costly.#keyOf(pod, claims)) ?? 0;
      if (retryAt <= cluster.now) continue;
      costly.add(pod, claims, retryAt);
      costly.nextRetry = Math.min(costly.nextRetry, retryAt);
    }
    return costly;
  }

  has({ shape }: PendingPod, claims: PodClaims | undefined): boolean {
    return this.#known.get(shape)?.has(claims?.kind) === true;
  }

  add(pod: PendingPod, claims: PodClaims | undefined, retryAt?: number): void {
    const kinds = this.#known.get(pod.shape) ?? new Map();
    this.#known.set(pod.shape, kinds.set(claims?.kind, { key: this.#keyOf(pod, claims), retryAt }));
  }

  async save(cluster: ControllerClient): Promise<void> {
    const all = [...this.#known.values()].flatMap((kinds) => [...kinds.values()]);
    const entries = all.map(({ key, retryAt = cluster.now + RETRY_MS }) => [key, retryAt]);
    await cluster.notes.set(NOTE, entries.length > 0 ? entries : undefined);
  }

  /** A pod with claims is tried again at once if a class or slice changes. */
  #keyOf({ uid, object }: PendingPod, claims: PodClaims | undefined): string {
    return `${uid} ${object.metadata.generation}${claims ? ` ${this.#devices!.inventoryVersion}` : ''}`;
  }
}
