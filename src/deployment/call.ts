/** The ways into a cluster's API server. */
import type { ServerRequest } from '../apiserver/request/direct.ts';
import type { ReplayableRequest } from '../apiserver/request/replayable.ts';

/** A request from the network, which the router has classified. */
export interface ClientCall {
  /**
   * `operator` skips authentication. `unbootstrapped` is for a cluster whose creation by this request failed. `ingress` is
   * for an application, and does not reach the API.
   */
  access: 'client' | 'operator' | 'unbootstrapped' | 'ingress';
  request: ReplayableRequest;
}

/** A call of the server itself. `management` also reaches a cluster that is being created or restored. */
export interface ServerCall {
  access: 'controller' | 'management';
  request: ServerRequest;
}

export type Call = ClientCall | ServerCall;

export const isServerAccess = (access: Call['access']): access is ServerCall['access'] =>
  access === 'controller' || access === 'management';
