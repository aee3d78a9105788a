/** The small codecs of `operations.ts`. Those of reads and proposals are in `messages.ts`. */
import { jsonBytes, parseJsonBytes } from '../../util/json-bytes.ts';
import { Reader, Writer } from './bytes.ts';
import { responseWriter } from './messages.ts';

/** `decode` throws RangeError if the body is malformed. */
export interface RequestCodec<Sent, Received = Sent> {
  encode(request: Sent): Uint8Array;
  decode(body: Uint8Array): Received;
}

/** `encode` writes the head too, which saves a copy. `decode` gets what follows the head. */
export interface ResponseCodec<Sent, Received = Sent> {
  encode(leader: number, result: Sent): Uint8Array;
  decode(payload: Uint8Array): Received;
}

export const NO_BODY: RequestCodec<undefined> = { encode: () => new Uint8Array(), decode: () => undefined };
export const BYTES: RequestCodec<Uint8Array> = { encode: (bytes) => bytes, decode: (bytes) => bytes };
export const FLAG: RequestCodec<boolean> = {
  encode: (on) => Uint8Array.of(Number(on)),
  decode: (body) => body[0] === 1,
};
export const NUMBER: RequestCodec<number> = {
  encode: (number) => new Writer(8).f64(number).finish(),
  decode: (body) => new Reader(body).f64(),
};

/** For rare operations. */
export const json = <T>(): RequestCodec<T> => ({
  encode: jsonBytes,
  decode(body) {
    try {
      return parseJsonBytes<T>(body);
    } catch (cause) {
      throw new RangeError('malformed JSON', { cause });
    }
  },
});

/** A response whose payload has the form of a request. */
export const payload = <T>({ encode, decode }: RequestCodec<T>): ResponseCodec<T> => ({
  encode(leader, result) {
    const bytes = encode(result);
    return responseWriter(leader, bytes.length + 16)
      .raw(bytes)
      .finish();
  },
  decode,
});

/** JSON whose head names no leader, because the replica may belong to no group. */
export function leaderless<T>(): ResponseCodec<T> {
  const { encode, decode } = payload(json<T>());
  return { encode: (_, result) => encode(0, result), decode };
}

/** A response that the handler encodes itself, while it holds the memory for it. */
export const prebuilt = <Sent extends Uint8Array, T>(decode: (payload: Uint8Array) => T): ResponseCodec<Sent, T> => ({
  encode: (_, response) => response,
  decode,
});

/** What a peer is asked for during a repair: the version of a revision, or the entry at an index. */
export interface RowRequest {
  place: 'versions' | 'log';
  id: number;
}

const PLACES = ['versions', 'log'] as const;

export const ROW_REQUEST: RequestCodec<RowRequest> = {
  encode: ({ place, id }) => new Writer(16).u8(PLACES.indexOf(place)).varint(id).finish(),
  decode(body) {
    const reader = new Reader(body);
    const place = PLACES[reader.u8()];
    if (place === undefined) throw new RangeError('unknown place');
    return { place, id: reader.varint() };
  },
};

/** Several requests in one call, or the responses to the first few of them. */
export const BATCH: RequestCodec<readonly Uint8Array[]> = {
  encode(parts) {
    const writer = new Writer(parts.reduce((sum, { length }) => sum + length + 8, 8));
    for (const part of parts) writer.bytes(part);
    return writer.finish();
  },
  decode(body) {
    const parts: Uint8Array[] = [];
    for (const reader = new Reader(body); !reader.done;) parts.push(reader.bytes());
    return parts;
  },
};
