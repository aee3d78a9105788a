import type { Host } from './host.ts';
import { Refusal } from './refusal.ts';

const MAX_BYTES = 4 << 20;
/** What a call counts as at least, which bounds their number. */
const CALL_BYTES = 64 << 10;

/** Passes proposals on to the leader. When that is only overloaded, every Worker's retry arrives here. */
export class Forwarder {
  readonly #host: Pick<Host, 'forward' | 'memory'>;
  #bytes = 0;

  constructor(host: Pick<Host, 'forward' | 'memory'>) {
    this.#host = host;
  }

  get isFull(): boolean {
    return this.#bytes >= MAX_BYTES;
  }

  async send(leader: number, proposal: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const bytes = Math.max(proposal.length, CALL_BYTES);
    const charged = this.#host.memory?.charge(2 * proposal.length);
    this.#bytes += bytes;
    const response = await this.#host.forward(leader, proposal, timeoutMs).catch(() => undefined);
    this.#bytes -= bytes;
    charged?.release();
    if (response === undefined) throw new Refusal('unknown');
    return response;
  }
}
