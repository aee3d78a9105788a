/** How the processes of a local server reach each other. Each listener has a name, such as `api` or `egress`. */

import type { RequestListener, Server, ServerOptions } from 'node:http';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import type { Endpoint } from './endpoint.ts';

/** The transport in workerd's configuration. */
export interface Addresses {
  /** If present, both ends of every connection show this certificate, and trust no other. */
  readonly secret?: KeyPair;
  listenAddress(name: string): string;
  dialAddress(name: string): string;
}

export interface Transport extends Addresses {
  /** Opens a listener in this process. */
  serve(name: string, handler: RequestListener, options?: ServerOptions): Promise<Server>;
  /** A listener of workerd. The result stays valid when its process restarts. */
  endpoint(name: string): Endpoint;
  /** To be called before each start of the listener's process. */
  reset(name: string): void;
  /** Takes the port that workerd reports for a listener. */
  setPort?(name: string, port: number): void;
  close(): void;
}

/** workerd does not retry a request on a connection that was closed as idle. */
export const SERVER_OPTIONS: ServerOptions = { keepAliveTimeout: 0 };
