/** How long kube-apiserver waits for what a client owes it, in ms. */
export const Limits = {
  /** TLS handshake; header of an HTTP/1.1 request, from the connection or the first byte of a later one. */
  header: 32_000,
  /** The preface of an HTTP/2 connection and its first SETTINGS. */
  preface: 10_000,
  /** A connection without a request. */
  idle: 90_000,
};
export type Limits = { [name in keyof typeof Limits]: number };

/** What happens once, when the time is over that was set last. */
export class Deadline {
  readonly #over: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(over: () => void) {
    this.#over = over;
  }

  /** Begins a new time; the process may end meanwhile. */
  set(milliseconds: number): void {
    this.clear();
    this.#timer = setTimeout(this.#over, milliseconds).unref();
  }

  clear(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
