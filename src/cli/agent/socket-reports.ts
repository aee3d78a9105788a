/** Tells a Tunnel object of the WebSockets that pass through it. They are billed, but its script sees nothing of them. */
import { encodeSocketReport, SOCKET_REPORT_MS } from '../../protocol/services/tunnel.ts';

/** For one connection of the agent. */
export class SocketReports {
  readonly #send: (text: string) => void;
  #open = 0;
  #messages = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(send: (text: string) => void) {
    this.#send = send;
  }

  opened(): void {
    if (this.#open++ > 0) return;
    this.#timer = setInterval(() => this.#report(), SOCKET_REPORT_MS).unref();
    this.#report();
  }

  message(): void {
    this.#messages++;
  }

  closed(): void {
    if (--this.#open > 0) return;
    clearInterval(this.#timer);
    this.#report();
  }

  #report(): void {
    this.#send(encodeSocketReport({ isOpen: this.#open > 0, messages: this.#messages }));
    this.#messages = 0;
  }
}
