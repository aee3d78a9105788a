import type { Batch, Keyspace, ProposeResult, Revision } from '../../protocol/storage/keyspace.ts';
import type { DirectBody } from './direct-body.ts';

/** Gets each proposal of a request, and decides when it is sent, and with which others. */
export type WriteGate = (
  batch: Batch,
  policyRevision: Revision | undefined,
  propose: Keyspace['propose'],
) => Promise<ProposeResult>;

/** The headers of a request, as far as the API reads them. */
export type ClientHeaders = Pick<Headers, 'get' | 'keys'> & Iterable<[string, string]>;

/** What the API reads of a request. The runtime's own have it, and so have calls within the process. */
export interface ClientRequest extends Pick<Request, 'method' | 'url' | 'signal' | 'cf' | 'body' | 'arrayBuffer'> {
  /** Takes the whole of a streamed body, so that the request can be served again. */
  keepBody?(body: Uint8Array): void;
  readonly headers: ClientHeaders;
  /** The whole body of a `DirectRequest`. */
  readonly directBody?: DirectBody | undefined;
  /** Only a `DirectRequest` can have one. */
  readonly writeGate?: WriteGate | undefined;
  /** Its upgrade to another protocol came inside a WebSocket. */
  readonly isWrapped?: true;
}

export const isWebSocket = ({ headers }: Pick<ClientRequest, 'headers'>): boolean =>
  headers.get('upgrade')?.toLowerCase() === 'websocket';
