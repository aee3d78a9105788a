/** Decodes the shapes of pending pods, and keeps them for later runs. */
import type { Sliced } from '../../runtime/step-meter.ts';
import { type PendingPod, type Shape, type Stored, withShape } from './summaries.ts';

const MAX_BYTES = 512 << 10;
/** Shapes that no pending pod has. The next replica of a rolling update may come in a later run. */
const MAX_UNUSED = 16;

/** The text, and the objects decoded from it. */
const bytesOf = (json: string): number => 1_000 + 3 * json.length;

export class PendingShapes {
  bytes = 0;
  /** The most recently used first. */
  #shapes = new Map<string, Shape>();

  /** By storage key. The pods are copies, which planning may change. */
  *decode(stored: ReadonlyMap<string, Stored<PendingPod>>): Sliced<Map<string, PendingPod>> {
    const [used, pending] = [new Map<string, Shape>(), new Map<string, PendingPod>()];
    for (const [key, pod] of stored) {
      yield pod.shape.length >> 2;
      const known = this.#shapes.get(pod.shape);
      if (known !== undefined) used.set(pod.shape, known);
      pending.set(key, withShape(pod, used));
    }
    const unused = [...this.#shapes].filter(([json]) => !used.has(json)).slice(0, MAX_UNUSED);
    [this.#shapes, this.bytes] = [new Map(), 0];
    for (const [json, shape] of [...used, ...unused]) {
      if (this.bytes + bytesOf(json) > MAX_BYTES) continue;
      this.bytes += bytesOf(json);
      this.#shapes.set(json, shape);
    }
    return pending;
  }
}
