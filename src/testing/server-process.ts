/** The child process that runs a cluster and its clones, as the test process sees it. */

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { findNode, isNodeAtLeast, OLDEST_RUNTIME, requireNode } from '../local/private-node.mjs';
import { Connection } from './connection.ts';
import type { CallMessage, ReplyMessage } from './messages.ts';

/** The Node.js for the server. As for the command, a newer one is installed if this one cannot run the bundles. */
export async function serverNode(): Promise<string> {
  const found = findNode(join(__dirname, '..'));
  if (found !== undefined || isNodeAtLeast(OLDEST_RUNTIME)) return found ?? process.execPath;
  return requireNode('gunwale/testing');
}

export class ServerProcess extends Connection {
  readonly #child: ChildProcess;

  constructor(node: string) {
    super();
    // In its own session, it survives a signal to the test's process group, and cleans up when the channel closes.
    this.#child = spawn(node, [join(__dirname, 'testing-server.mjs')], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      env: process.env,
      detached: true,
    });
    this.#child.on('message', (reply: ReplyMessage) => this.settle(reply));
    this.#child.on('error', ({ message }) => this.ended(message));
    this.#child.on('exit', (code, signal) => this.ended(signal ?? `exit code ${code}`));
  }

  protected send(message: CallMessage): void {
    this.#child.send?.(message, () => {});
  }

  protected close(): void {
    if (this.#child.connected) this.#child.disconnect();
  }

  protected setRef(method: 'ref' | 'unref'): void {
    this.#child[method]();
    // Bun's channel has no such method.
    this.#child.channel?.[method]?.();
  }
}
