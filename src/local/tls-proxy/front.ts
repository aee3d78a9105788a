import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createServer, type SecureContextOptions, type TLSSocket, type TlsOptions } from 'node:tls';
import { normalizeAddress } from '../../apiserver/config/fields/network.ts';
import type { Endpoint } from '../transport/endpoint.ts';
import { type Connection, Connections } from './connections.ts';
import { Limits } from './deadline.ts';
import { http1Server } from './http1.ts';
import { type Http2Options, SUPPORTS_HTTP2, serveHttp2 } from './http2.ts';
import { clientFields, isApplicationHost } from './request-head.ts';
import { UpstreamPool } from './upstream.ts';

/** The running front. */
export interface Front {
  port: number;
  connections: Connections;
  /** Open connections close after their requests. */
  stopListening(): void;
  /** Ends every connection at once and listens no more. */
  close(): void;
}

export interface FrontOptions {
  /** 0 takes any free port. */
  port: number;
  host: string;
  /** PEM certificate chain and key. */
  tls: Pick<TlsOptions, 'cert' | 'key' | 'SNICallback'> & {
    /** Replaces them for a connection to this local address. The same object means no change. */
    forAddress?(address: string): SecureContextOptions;
  };
  /** The Worker's socket. */
  upstream: Endpoint;
  /** Header in which the Worker's runtime expects `request.cf`. */
  cfBlobHeader: string;
  /** Replaces the host of every API request, so that the port serves one cluster. */
  fixedHost?: string;
  /** How long it waits for its clients; kube-apiserver's times where left out. */
  limits?: Limits;
  /** False: HTTP/1.1 only. */
  http2?: Http2Options | false;
}

/**
 * Ends TLS and passes every request on to the Worker, HTTP/2 and HTTP/1.1 by ALPN. A client certificate is asked for
 * and handed on unverified (RFC 9440 form): the Worker verifies it. Rejects when the port cannot be opened.
 */
export function startFront(options: FrontOptions): Promise<Front> {
  const { port, host, tls, upstream, cfBlobHeader, limits = Limits, http2 = {} } = options;
  const pool = new UpstreamPool(upstream);
  const bySocket = new WeakMap<Duplex, Connection>();
  const http1 = http1Server(pool, (socket) => bySocket.get(socket)!, limits);
  const connections = new Connections();
  const server = createServer({
    ...tls,
    SNICallback: withoutCertificateRequest(tls.SNICallback),
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: SUPPORTS_HTTP2 && http2 ? ['h2', 'http/1.1'] : ['http/1.1'],
    noDelay: true,
    handshakeTimeout: limits.header,
  });

  let inUse: SecureContextOptions = tls;
  // SNICallback is not called for a client that sends no name.
  server.prependListener('connection', (socket: Socket) => {
    const wanted = tls.forAddress?.(socket.localAddress ?? '') ?? tls;
    if (wanted !== inUse) server.setSecureContext(wanted);
    inUse = wanted;
  });
  // Failed and late handshakes.
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    if (error.code === 'ERR_SSL_HTTP_REQUEST') refusePlainHttp(socket);
    else socket.destroy();
  });
  server.on('secureConnection', (socket) => {
    socket.on('error', () => socket.destroy());
    const address = normalizeAddress(socket.remoteAddress ?? '');
    const fields = clientFields(cfBlobHeader, certificatesOf(socket), address);
    if (options.fixedHost !== undefined) fields.push({ name: 'host', value: options.fixedHost });
    const connection = connections.add(socket, { api: fields, application: clientFields(cfBlobHeader, [], address) });
    if (http2 && socket.alpnProtocol === 'h2') {
      serveHttp2(connection, pool, limits, http2);
      return;
    }
    bySocket.set(socket, connection);
    http1.emit('connection', socket);
  });
  const front: Omit<Front, 'port'> = {
    connections,
    stopListening() {
      server.close();
      for (const connection of connections.open) connection.closeWhenIdle();
    },
    close() {
      server.close();
      http1.close();
      for (const { socket } of connections.open) socket.destroy();
      pool.close();
    },
  };
  return new Promise((resolve, reject) => {
    server.on('error', reject);
    server.listen(port, host, () => resolve({ ...front, port: (server.address() as AddressInfo).port }));
  });
}

type Handshake = TLSSocket & { _handle?: { setVerifyMode?(request: boolean, reject: boolean): void } };

/**
 * Asks an application's visitor for no certificate: a browser would prompt for one on each host, and fails a WebSocket to a
 * host that it has not loaded a page from. Node.js has no public way to decide this by name.
 */
function withoutCertificateRequest(choose: TlsOptions['SNICallback']): NonNullable<TlsOptions['SNICallback']> {
  return function (this: Handshake, name, done): void {
    if (isApplicationHost(name)) this._handle?.setVerifyMode?.(false, false);
    if (choose === undefined) done(null);
    else choose(name, done);
  };
}

/** Answers a request without TLS as Go's server does, on the socket below the failed session. */
function refusePlainHttp(session: TLSSocket & { _parent?: Socket }): void {
  const answer = 'HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n';
  const socket = session._parent;
  if (socket) socket.end(answer, () => socket.destroy());
  else session.destroy();
}

/**
 * The client's certificate and the others that it sent, but no root (DER). `getPeerCertificate` crashes Node.js 24 on
 * a curve without a NIST name, such as secp256k1.
 */
function certificatesOf(socket: TLSSocket): Buffer[] {
  const found: Buffer[] = [];
  for (let next = socket.getPeerX509Certificate(); next !== undefined; next = next.issuerCertificate)
    if (found.length === 0 || !next.checkIssued(next)) found.push(next.raw);
  return found;
}
