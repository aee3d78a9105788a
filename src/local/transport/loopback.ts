/**
 * Loopback ports with mutual TLS. The secret is the private key of one certificate, new at each start. It is never sent,
 * so a process that takes over a free port learns nothing either. TLS guards every listener without code in the Worker.
 */

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import type { Server as HttpServer, RequestListener, ServerOptions } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { type KeyPair, makePeerCertificate } from '../../apiserver/tenants/pki.ts';
import { writePrivately } from '../files/files.ts';
import type { Endpoint } from './endpoint.ts';
import { SERVER_OPTIONS, type Transport } from './transport.ts';

const HOST = '127.0.0.1';
/** In the run folder, for the user's other commands. */
const RECORD = 'loopback.json';

type Port = Extract<Endpoint, { port: number }>;

const tlsOf = (secret: KeyPair): SecureContextOptions => ({ ...secret, ca: secret.cert, minVersion: 'TLSv1.3' });
const endpointOf = (secret: KeyPair, port: number): Port => ({
  host: HOST,
  port,
  secureContext: createSecureContext(tlsOf(secret)),
});

/** Undefined if the folder's server uses Unix sockets. */
export function recordedPort(folder: string, name: string): Endpoint | undefined {
  const path = join(folder, RECORD);
  if (!existsSync(path)) return undefined;
  const { secret, ports }: { secret: KeyPair; ports: Record<string, number> } = JSON.parse(readFileSync(path, 'utf8'));
  return endpointOf(secret, ports[name]!);
}

export class LoopbackTransport implements Transport {
  readonly secret: KeyPair;
  /** The ports of this process. */
  readonly #ports: Record<string, number> = {};
  /** The ports of workerd: 0 until it reports them. */
  readonly #endpoints = new Map<string, Port>();
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Socket>();

  private constructor(secret: KeyPair) {
    this.secret = secret;
  }

  /** `listeners` are those of workerd. */
  static async open(folder: string, listeners: readonly string[]): Promise<Transport> {
    const transport = new LoopbackTransport(await makePeerCertificate('localhost'));
    for (const name of listeners) await transport.#relay(name);
    writePrivately(join(folder, RECORD), JSON.stringify({ secret: transport.secret, ports: transport.#ports }));
    return transport;
  }

  listenAddress(): string {
    return `${HOST}:0`;
  }

  dialAddress(name: string): string {
    return `${HOST}:${this.#ports[name]}`;
  }

  async serve(name: string, handler: RequestListener, options?: ServerOptions): Promise<HttpServer> {
    const tls = { ...tlsOf(this.secret), requestCert: true, rejectUnauthorized: true };
    const server = createHttpsServer({ ...SERVER_OPTIONS, ...options, ...tls }, handler);
    await this.#listen(name, server);
    return server;
  }

  endpoint(name: string): Port {
    return this.#endpoints.get(name)!;
  }

  reset(name: string): void {
    this.setPort(name, 0);
  }

  setPort(name: string, port: number): void {
    this.endpoint(name).port = port;
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#connections) socket.destroy();
  }

  /** workerd takes a free port at each start, but its peers need a fixed one. The relay does not end TLS. */
  #relay(name: string): Promise<void> {
    this.#endpoints.set(name, endpointOf(this.secret, 0));
    const options = { noDelay: true, allowHalfOpen: true };
    const relay = createServer(options, (caller) => {
      const listener = connect({ ...options, host: HOST, port: this.endpoint(name).port });
      pipeline(listener, caller, () => caller.destroy());
      pipeline(caller, listener, () => {});
    });
    return this.#listen(name, relay);
  }

  async #listen(name: string, server: Server): Promise<void> {
    this.#servers.push(server);
    server.on('connection', (socket: Socket) => {
      this.#connections.add(socket);
      socket.once('close', () => this.#connections.delete(socket));
    });
    await once(server.listen(0, HOST), 'listening');
    this.#ports[name] = (server.address() as AddressInfo).port;
  }
}
