/** Serves the calls of the test process, and of the processes that attach to its clusters. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { writePrivately } from '../../local/files/files.ts';
import { say } from '../../local/usage.ts';
import type { CallMessage, ClusterAddress, ReplyMessage, Ticket } from '../messages.ts';
import type { Clones } from './clones.ts';

const SECRET_LENGTH = 64;

export class Sessions {
  readonly #clones: Clones;
  readonly #folder: string;
  readonly #stopping: AbortSignal;
  readonly #bySecret = new Map<string, ClusterAddress>();
  /** Half open, so that a client learns when its clones are gone. */
  readonly #listener = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));

  /** The handles are written to `folder`. */
  constructor(clones: Clones, folder: string, stopping: AbortSignal) {
    this.#clones = clones;
    this.#folder = folder;
    this.#stopping = stopping;
  }

  async listen(): Promise<void> {
    await once(this.#listener.listen(0, '127.0.0.1'), 'listening');
  }

  /** Lets other processes attach to a cluster. */
  publish(cluster: Omit<ClusterAddress, 'handle'>): ClusterAddress {
    const { port } = this.#listener.address() as AddressInfo;
    const ticket: Ticket = { port, secret: randomBytes(SECRET_LENGTH / 2).toString('hex') };
    const address = { ...cluster, handle: join(this.#folder, `${cluster.name}.handle`) };
    writePrivately(address.handle, JSON.stringify(ticket));
    this.#bySecret.set(ticket.secret, address);
    return address;
  }

  /** `own` is the cluster that the caller has started or attached to. */
  async answer(call: CallMessage, own: ClusterAddress): Promise<ReplyMessage> {
    const { id } = call;
    try {
      if (call.method === 'clone') return { id, cluster: this.publish(await this.#clones.create(call.name)) };
      if (call.method === 'remove') await this.#remove(call.name);
      return { id, cluster: own };
    } catch (error) {
      return { id, error: (error as Error).message };
    }
  }

  async #remove(name: string): Promise<void> {
    const [secret, address] = [...this.#bySecret].find(([, one]) => one.name === name) ?? [];
    if (address === undefined) return;
    this.#bySecret.delete(secret!);
    rmSync(address.handle, { force: true });
    await this.#clones.remove(name);
  }

  /** Any local user can connect, so nothing but the secret is read before it is checked. */
  #accept(socket: Socket): void {
    const refuse = (): void => void socket.destroy();
    const authenticate = (): void => {
      const secret = socket.read(SECRET_LENGTH);
      if (secret === null) return;
      const own = this.#bySecret.get(String(secret));
      socket.off('readable', authenticate).off('end', refuse);
      if (own === undefined) refuse();
      else void this.#serve(socket, own);
    };
    socket.on('error', refuse).on('end', refuse).on('readable', authenticate);
  }

  async #serve(socket: Socket, own: ClusterAddress): Promise<void> {
    const replies: Promise<ReplyMessage>[] = [];
    try {
      for await (const line of createInterface(socket)) {
        const reply = this.answer(JSON.parse(line), own);
        replies.push(reply);
        void reply.then((message) => socket.write(`${JSON.stringify(message)}\n`));
      }
    } catch {
      // The process was killed.
    }
    for (const { cluster = own } of await Promise.all(replies))
      if (cluster !== own)
        await this.#remove(cluster.name).catch(({ message }: Error) => {
          // A server that is stopping removes all clones anyway.
          if (!this.#stopping.aborted) say(`gunwale: ${message}`);
        });
    socket.end();
  }
}
