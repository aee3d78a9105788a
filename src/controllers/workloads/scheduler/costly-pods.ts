import type { ControllerClient } from '../../runtime/client.ts';
import type { DeviceState } from './device-state.ts';
import type { Costly } from './plan.ts';
import type { PendingPod, Shape } from './summaries.ts';

const NOTE = 'scheduler/costly';
/** Upstream's `podMaxInUnschedulablePodsDuration`. */
const RETRY_MS = 5 * 60_000;
/** Upstream's `podMaxBackoffSeconds`. */
const RETRY_AFTER_CHANGE_MS = 10_000;

/** `devices` is set if the search for devices reached the limit, and is the fingerprint of what it saw. */
type Entry = [pod: string, retryAt: number, devices?: string];

const keyOf = ({ uid, object }: PendingPod): string => `${uid} ${object.metadata.generation}`;

/** Remembers the pods that reached a work limit. Evaluating them in every run would delay each of the others. */
export class CostlyPods {
  /** What this run does not evaluate. Planning adds to it. */
  readonly shapes: Costly = new Map();
  /** When a skipped pod is evaluated again, since the cluster may have changed. */
  nextRetry: number = Infinity;
  readonly #pending: readonly PendingPod[];
  readonly #devices: DeviceState | undefined;
  readonly #known = new Map<Shape, Entry>();

  private constructor(pending: readonly PendingPod[], devices: DeviceState | undefined, stored: Entry[], now: number) {
    [this.#pending, this.#devices] = [pending, devices];
    const entries = new Map(stored.map((entry) => [entry[0], entry]));
    for (const pod of entries.size > 0 ? pending : []) {
      const entry = entries.get(keyOf(pod));
      if (entry === undefined) continue;
      const [, latest, seen] = entry;
      const hasChanged = seen !== undefined && seen !== devices?.fingerprint;
      const retryAt = hasChanged ? latest - RETRY_MS + RETRY_AFTER_CHANGE_MS : latest;
      if (retryAt <= now) continue;
      this.#known.set(pod.shape, entry);
      this.shapes.set(pod.shape, seen === undefined ? 'constraints' : 'devices');
      this.nextRetry = Math.min(this.nextRetry, retryAt);
    }
  }

  static async load(
    cluster: ControllerClient,
    pending: readonly PendingPod[],
    devices: DeviceState | undefined,
  ): Promise<CostlyPods> {
    return new CostlyPods(pending, devices, (await cluster.notes.get<Entry[]>(NOTE)) ?? [], cluster.now);
  }

  /** One pod stands for all of its shape. */
  async save(cluster: ControllerClient): Promise<void> {
    const pods = new Map(this.#pending.filter(({ shape }) => this.shapes.has(shape)).map((pod) => [pod.shape, pod]));
    const entries = [...pods].map(([shape, pod]): Entry => {
      const [, retryAt = cluster.now + RETRY_MS, seen] = this.#known.get(shape) ?? [];
      return this.shapes.get(shape) === 'devices'
        ? [keyOf(pod), retryAt, seen ?? this.#devices!.fingerprint]
        : [keyOf(pod), retryAt];
    });
    await cluster.notes.set(NOTE, entries.length > 0 ? entries : undefined);
  }
}
