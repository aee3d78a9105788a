/** The connection to a server that another process has started. */
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { Connection } from './connection.ts';
import type { CallMessage, Ticket } from './messages.ts';

function readTicket(handle: string): Ticket {
  try {
    const ticket = JSON.parse(readFileSync(handle, 'utf8')) as Ticket;
    if (Number.isInteger(ticket.port) && typeof ticket.secret === 'string') return ticket;
  } catch {
    // A parser's message would quote the file, which may be a kubeconfig.
  }
  throw new Error(`${handle} is not the handle of a running cluster.`);
}

export class Attachment extends Connection {
  readonly #socket: Socket;

  constructor(handle: string) {
    super();
    const { port, secret } = readTicket(handle);
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.#socket.on('close', () => this.ended('it closed the connection')).write(secret);
    this.#socket.on('error', ({ message }) => this.ended(message));
    createInterface(this.#socket)
      .on('error', () => {})
      .on('line', (line) => this.settle(JSON.parse(line)));
  }

  protected send(message: CallMessage): void {
    this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  protected close(): void {
    this.#socket.end();
  }

  protected setRef(method: 'ref' | 'unref'): void {
    this.#socket[method]();
  }
}
