import type { KubeObject } from '../../machinery/api/object.ts';
import type { StoredRecord } from '../../protocol/keyspace.ts';
import type { DirectBody } from './direct-body.ts';

/** The stored objects that a caller within the process has in decoded form. */
export interface ObjectCache {
  /** What `decodeStored` gives. */
  copyOf(record: StoredRecord): KubeObject;
  /** Takes the object of a committed write. Only its resourceVersion may be changed afterwards. */
  remember(record: StoredRecord, written: KubeObject): void;
}

/** The headers of a request, as far as the API reads them. */
export type ClientHeaders = Pick<Headers, 'get' | 'keys'> & Iterable<[string, string]>;

/** What the API reads of a request. The runtime's own have it, and so have calls within the process. */
export interface ClientRequest extends Pick<Request, 'method' | 'url' | 'signal' | 'cf' | 'body' | 'arrayBuffer'> {
  /** Takes the whole of a streamed body, so that the request can be served again. */
  keepBody?(body: Uint8Array): void;
  readonly headers: ClientHeaders;
  /** The whole body of a `DirectRequest`. */
  readonly directBody?: DirectBody | undefined;
  readonly objects?: ObjectCache | undefined;
  /** Its upgrade to another protocol came inside a WebSocket. */
  readonly isWrapped?: true;
}

export const isWebSocket = ({ headers }: Pick<ClientRequest, 'headers'>): boolean =>
  headers.get('upgrade')?.toLowerCase() === 'websocket';
