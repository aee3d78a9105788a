/** Notices a process that computes without end. It counts CPU time, so a stopped or starved process is never blamed. */

export interface Activity {
  cpuSeconds: number;
  /** Read and write system calls so far, where the system reports them. */
  ioCalls?: number | undefined;
}

export interface Watched {
  /** Resolves with true when the process responds, and with false if it cannot be asked. Has no timeout. */
  probe(): Promise<boolean>;
  activity(): Promise<Activity>;
}

export const CHECK_MS = 2_000;
/** CPU time without a response and without I/O. */
const SILENT_SECONDS = 15;
/** CPU time without a response, as long as Cloudflare allows a request. */
const BUSY_SECONDS = 300;

export class Watchdog {
  readonly #process: Watched;
  #probing = false;
  #responded = true;
  /** The first sample without a response, and the first since the last I/O. */
  #since: { response: Activity; io: Activity } | undefined;

  constructor(process: Watched) {
    this.#process = process;
  }

  /** To be called every {@link CHECK_MS}. If the process hangs, resolves with the CPU seconds that it has spent on that. */
  async check(): Promise<number | undefined> {
    const spent = this.#responded ? undefined : await this.#measure();
    if (!this.#probing) void this.#probe();
    return spent;
  }

  async #probe(): Promise<void> {
    if (this.#responded) this.#since = undefined;
    [this.#probing, this.#responded] = [true, false];
    this.#responded = await this.#process.probe();
    this.#probing = false;
  }

  async #measure(): Promise<number | undefined> {
    // It may have exited.
    const now = await this.#process.activity().catch(() => undefined);
    if (now === undefined || this.#responded) return undefined;
    const { response = now, io = now } = this.#since ?? {};
    this.#since = { response, io: now.ioCalls !== undefined && io.ioCalls === now.ioCalls ? io : now };
    const spent = now.cpuSeconds - response.cpuSeconds;
    return now.cpuSeconds - this.#since.io.cpuSeconds >= SILENT_SECONDS || spent >= BUSY_SECONDS ? spent : undefined;
  }
}
