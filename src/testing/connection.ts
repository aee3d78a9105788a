/** Calls to the server process, over any transport. */
import type { Call, CallMessage, ClusterAddress, ReplyMessage } from './messages.ts';

/** Keeps the test process alive only while that waits for it. */
export abstract class Connection {
  readonly #waiting = new Map<number, (reply: ReplyMessage) => void>();
  readonly #ended: Promise<void>;
  #onEnd = (): void => {};
  #lastId = 0;
  /** Why calls fail. */
  #endReason: string | undefined;

  constructor() {
    this.#ended = new Promise((resolve) => {
      this.#onEnd = resolve;
    });
  }

  /** If the other side is gone, {@link ended} reports why. */
  protected abstract send(message: CallMessage): void;
  protected abstract close(): void;
  protected abstract setRef(method: 'ref' | 'unref'): void;

  get isRunning(): boolean {
    return this.#endReason === undefined;
  }

  async call(call: Call): Promise<ClusterAddress | undefined> {
    if (!this.isRunning) throw new Error(this.#endReason);
    const id = ++this.#lastId;
    const { cluster, error } = await new Promise<ReplyMessage>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#updateRef();
      this.send({ ...call, id });
    });
    if (error !== undefined) throw new Error(error);
    return cluster;
  }

  /** Resolves when the server has cleaned up. */
  stop(): Promise<void> {
    this.#endReason ??= 'The cluster was stopped.';
    this.#updateRef();
    this.close();
    return this.#ended;
  }

  protected settle(reply: ReplyMessage): void {
    this.#waiting.get(reply.id)?.(reply);
    this.#waiting.delete(reply.id);
    this.#updateRef();
  }

  protected ended(cause: string): void {
    this.#endReason ??= `The cluster's process has ended (${cause}).`;
    for (const id of this.#waiting.keys()) this.settle({ id, error: this.#endReason });
    this.#onEnd();
  }

  #updateRef(): void {
    this.setRef(this.#waiting.size > 0 || !this.isRunning ? 'ref' : 'unref');
  }
}
