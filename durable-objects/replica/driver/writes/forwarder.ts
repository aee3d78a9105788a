import { OPERATIONS } from '../../../../src/protocol/wire/operations.ts';
import { timeoutScaleFor } from '../../../../src/protocol/wire/timeouts.ts';
import type { Host } from '../host.ts';
import { Rejection } from '../rejection.ts';

const MAX_BYTES = 4 << 20;
/** The minimum charge per call, which bounds their number. */
const CALL_BYTES = 64 << 10;
/** A list's response passes through here too. */
const LIST_BYTES = 512 << 10;

/** Forwards calls to the leader, up to a limit: if the leader is only overloaded, every Worker's retry arrives here. */
export class Forwarder {
  readonly #host: Pick<Host, 'forward' | 'memory'>;
  #bytes = 0;

  constructor(host: Pick<Host, 'forward' | 'memory'>) {
    this.#host = host;
  }

  get isFull(): boolean {
    return this.#bytes >= MAX_BYTES;
  }

  async send(leader: number, body: Uint8Array, timeoutMs: number, operation: string): Promise<Uint8Array> {
    const bytes = Math.max(body.length, operation === OPERATIONS.list.name ? LIST_BYTES : CALL_BYTES);
    const charged = this.#host.memory.charge(2 * body.length);
    this.#bytes += bytes;
    const scaledMs = timeoutMs * timeoutScaleFor(body.length);
    const response = await this.#host.forward(leader, body, scaledMs, operation).catch(() => undefined);
    this.#bytes -= bytes;
    charged.release();
    if (response === undefined) throw new Rejection('unknown');
    return response;
  }
}
