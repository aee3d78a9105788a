/** The child process that runs a cluster and its clones, as the test process sees it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Call, ClusterAddress, ReplyMessage } from './messages.ts';

/** As in src/local/launch.mjs, an older Node.js hands over to the one of the `node` package, if that is installed. */
function nodeBinary(): string {
  if (Number.parseInt(process.versions.node, 10) >= 24) return process.execPath;
  const binary = join(require.resolve('node/package.json'), '../bin/node');
  return existsSync(binary) ? binary : process.execPath;
}

/** Keeps the test process alive only while that waits for it. */
export class ServerProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  readonly #waiting = new Map<number, (reply: ReplyMessage) => void>();
  #lastId = 0;
  /** Why calls fail. */
  #endReason: string | undefined;

  constructor() {
    // In its own session, it survives a signal to the test's process group, and cleans up when the channel closes.
    this.#child = spawn(nodeBinary(), [join(__dirname, 'testing-server.mjs')], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: process.env,
      detached: true,
    });
    this.#child.on('message', (reply: ReplyMessage) => this.#settle(reply));
    this.#ended = new Promise<string>((resolve) => {
      this.#child.on('error', ({ message }) => resolve(message));
      this.#child.on('exit', (code, signal) => resolve(signal ?? `exit code ${code}`));
    }).then((cause) => {
      this.#endReason ??= `The cluster's process has ended (${cause}).`;
      for (const id of this.#waiting.keys()) this.#settle({ id, error: this.#endReason });
    });
  }

  get isRunning(): boolean {
    return this.#endReason === undefined;
  }

  async call(call: Call): Promise<ClusterAddress | undefined> {
    if (!this.isRunning) throw new Error(this.#endReason);
    const id = ++this.#lastId;
    const { cluster, error } = await new Promise<ReplyMessage>((resolve) => {
      this.#waiting.set(id, resolve);
      this.#updateRef();
      // If the process is gone, its end reports why.
      this.#child.send?.({ ...call, id }, () => {});
    });
    if (error !== undefined) throw new Error(error);
    return cluster;
  }

  /** Resolves when the process has cleaned up and ended. */
  stop(): Promise<void> {
    this.#endReason ??= 'The cluster was stopped.';
    this.#updateRef();
    if (this.#child.connected) this.#child.disconnect();
    return this.#ended;
  }

  #settle(reply: ReplyMessage): void {
    this.#waiting.get(reply.id)?.(reply);
    this.#waiting.delete(reply.id);
    this.#updateRef();
  }

  #updateRef(): void {
    const method = this.#waiting.size > 0 || !this.isRunning ? 'ref' : 'unref';
    this.#child[method]();
    this.#child.channel?.[method]();
  }
}
