/** The open connections and their unfinished requests, for a graceful shutdown. */
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { isLasting, requestInfo } from '../../apiserver/request/info.ts';
import { type Field, type IncomingHead, isApplicationHost, type Refusal } from './request-head.ts';

const CLUSTER_PREFIX = /^\/clusters\/[^/?]+/;
const MONITORING_PATH = /^\/(readyz|livez|healthz|metrics)/;

/** The headers that identify a client to the Worker. */
export type ClientFields = Record<'api' | 'application', readonly Field[]>;

export class Connections {
  readonly open = new Set<Connection>();
  /** Once set, the response to new requests, except health checks, metrics and those for applications. */
  rejection: Refusal | undefined;

  add(socket: Socket, client: ClientFields): Connection {
    const connection = new Connection(this, socket, client);
    this.open.add(connection);
    socket.on('close', () => this.open.delete(connection));
    return connection;
  }

  /** Returns a test for whether the requests that are open now have finished, apart from watches and other streams. */
  trackRequests(): () => boolean {
    const pending = [...this.open].flatMap((connection) =>
      [...connection.requests].filter((head) => !isStream(head)).map((head) => ({ connection, head })),
    );
    return () => !pending.some(({ connection, head }) => this.open.has(connection) && connection.requests.has(head));
  }
}

export class Connection {
  readonly socket: Socket;
  readonly requests = new Set<IncomingHead>();
  /** Set for HTTP/2, whose session closes itself after GOAWAY. */
  goAway: (() => void) | undefined;
  closing = false;
  readonly #all: Connections;
  readonly #client: ClientFields;

  constructor(all: Connections, socket: Socket, client: ClientFields) {
    this.#all = all;
    this.socket = socket;
    this.#client = client;
  }

  clientFor({ host }: IncomingHead): readonly Field[] {
    return isApplicationHost(host) ? this.#client.application : this.#client.api;
  }

  /** Tracks a request until `output` closes. Returns why it is rejected, if it is. */
  admit(head: IncomingHead, output: Writable): Refusal | undefined {
    this.requests.add(head);
    output.on('close', () => {
      this.requests.delete(head);
      if (this.closing) this.closeWhenIdle();
    });
    const { rejection } = this.#all;
    if (rejection === undefined || isApplicationHost(head.host)) return undefined;
    if (MONITORING_PATH.test(head.path.replace(CLUSTER_PREFIX, ''))) return undefined;
    this.closing = true;
    return rejection;
  }

  closeWhenIdle(): void {
    this.closing = true;
    if (this.goAway !== undefined) this.goAway();
    else if (this.requests.size === 0) this.socket.destroySoon();
  }
}

function isStream({ method, path, host }: IncomingHead): boolean {
  // Any response of an application may be endless.
  if (isApplicationHost(host)) return true;
  try {
    const { pathname, searchParams } = new URL(path.replace(CLUSTER_PREFIX, ''), 'https://localhost');
    return isLasting(requestInfo(method, pathname, searchParams));
  } catch {
    // The API rejects such a path at once.
    return false;
  }
}
