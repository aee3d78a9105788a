/** The status and the warnings that a run collects. */
import { condition, mapOf, objects } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Condition } from './types.ts';

export class Report {
  readonly status: JsonObject;
  readonly warnings: { reason: string; message: string }[] = [];
  readonly #before: JsonObject[];
  readonly #time: string;

  constructor({ status }: KubeObject, time: string) {
    this.status = { desiredReplicas: 0, ...mapOf(status) };
    this.#before = objects(this.status.conditions);
    this.#time = time;
  }

  /** Conditions keep their order, on which health checks depend. */
  set(...conditions: Condition[]): void {
    for (const next of conditions) {
      const all = objects(this.status.conditions);
      const before = condition(this.#before, next.type);
      const lastTransitionTime = (before?.status === next.status && before.lastTransitionTime) || this.#time;
      const index = all.findIndex(({ type }) => type === next.type);
      all[index < 0 ? all.length : index] = { ...next, lastTransitionTime };
      this.status.conditions = all;
    }
  }

  remove(type: string): void {
    this.status.conditions = objects(this.status.conditions).filter((one) => one.type !== type);
  }

  warn(reason: string, message: string): void {
    this.warnings.push({ reason, message });
  }
}
