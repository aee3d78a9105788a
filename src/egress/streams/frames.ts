/** Splits a byte stream into frames without buffering their payloads, which libraries that deliver whole messages do. */

export const EMPTY: Buffer = Buffer.alloc(0);

/** The lengths of the frame that starts with these bytes; undefined while they are too few to tell. */
export type Measure = (bytes: Buffer) => { header: number; payload: number } | undefined;

/** As much of a frame's payload as has arrived. A frame without payload is one piece. */
export interface Piece {
  header: Buffer;
  payload: Buffer;
  /** Of this piece in the payload. */
  offset: number;
  isLast: boolean;
}

export function frameReader(measure: Measure, onPiece: (piece: Piece) => void): (bytes: Buffer) => void {
  let partial: Buffer = EMPTY;
  let header: Buffer | undefined;
  let [offset, length] = [0, 0];
  return (chunk) => {
    let bytes: Buffer = partial.length > 0 ? Buffer.concat([partial, chunk]) : chunk;
    partial = EMPTY;
    while (bytes.length > 0) {
      if (header === undefined) {
        const size = measure(bytes);
        if (size === undefined || bytes.length < size.header) {
          partial = bytes;
          return;
        }
        header = bytes.subarray(0, size.header);
        offset = 0;
        length = size.payload;
        bytes = bytes.subarray(size.header);
        if (length > 0 && bytes.length === 0) return;
      }
      const payload: Buffer = bytes.subarray(0, length - offset);
      const piece: Piece = { header, payload, offset, isLast: offset + payload.length === length };
      bytes = bytes.subarray(payload.length);
      offset += payload.length;
      if (piece.isLast) header = undefined;
      onPiece(piece);
    }
  };
}

/** What it takes to answer the pings of a protocol. */
export interface Framing {
  /** Counts all of a ping as its header. */
  measure: Measure;
  /** The server's reply, if the frame is a client's ping. */
  pongFor(header: Buffer): Buffer | undefined;
  /** Whether a connection can start with this byte. */
  opensWith(byte: number): boolean;
}
