import { ControllerClient } from '../../runtime/client.ts';
import type { Caller } from '../../runtime/connection.ts';
import type { RunConnection } from '../../runtime/run.ts';
import type { PendingPod } from './summaries.ts';

/** Charges each pod's planning and writes to its workload, so that a throttled one holds up no other. */
export class Payers {
  /** When the first pod that was left out may be tried again. */
  heldUntil: number = Infinity;
  readonly #connection: RunConnection;
  readonly #caller: Caller;
  #last: { workload: string; client: ControllerClient } | undefined;

  constructor(connection: RunConnection, caller: Caller) {
    [this.#connection, this.#caller] = [connection, caller];
  }

  /** Undefined while the pod's workload is throttled. The client never pauses. */
  clientFor({ shape: { namespace, owner }, name }: PendingPod): ControllerClient | undefined {
    const payer = { namespace, name: owner?.name ?? name };
    const until = this.#connection.run.placementHeldUntil(payer);
    if (until > 0) {
      this.heldUntil = Math.min(this.heldUntil, until);
      return undefined;
    }
    const workload = `${namespace}/${payer.name}`;
    if (this.#last?.workload !== workload)
      this.#last = {
        workload,
        client: new ControllerClient(this.#connection.onBehalfOf(payer), async () => undefined, this.#caller),
      };
    return this.#last.client;
  }
}
