import { Reader, Writer } from './bytes.ts';

/**
 * What goes over the stream that an isolate shares among its responses: `join`: more of a response comes here, after so many
 * bytes of its own; `data`: the same bytes for several responses; `end`: nothing more comes here.
 */
export type FanOutFrame =
  | { type: 'join'; response: number; after: number }
  | { type: 'data'; answers: number[]; parts: readonly Uint8Array[] }
  | { type: 'end'; response: number };

/** The part of `request.cf` that the front sets: the header in which a response says its number, and what is asked for. */
export interface FanOutOffer {
  header: string;
  /** The request is for the stream itself. */
  isStream?: true;
}

/** Bytes before each message that tell its length. */
export const LENGTH_BYTES = 4;

/** A message with frames in their order. */
export function encodeFanOut(frames: readonly FanOutFrame[], bytes: number): Uint8Array {
  const writer = new Writer(bytes + 16);
  writer.raw(new Uint8Array(LENGTH_BYTES));
  for (const frame of frames) {
    if (frame.type === 'data') writeData(writer, frame);
    else if (frame.type === 'join') writer.varint(0).varint(frame.response).varint(frame.after);
    else writer.varint(1).varint(frame.response);
  }
  const message = writer.finish();
  new DataView(message.buffer).setUint32(0, message.length - LENGTH_BYTES);
  return message;
}

/** Begins with the number of responses and one more: 0 and 1 stand for the other types. */
function writeData(writer: Writer, { answers, parts }: Extract<FanOutFrame, { type: 'data' }>): void {
  writer.varint(answers.length + 1);
  for (const response of answers) writer.varint(response);
  writer.varint(parts.reduce((sum, part) => sum + part.length, 0));
  for (const part of parts) writer.raw(part);
}

/** The frames of a message without its length; the bytes of `data` are a view of it. */
export function* decodeFanOut(message: Uint8Array): Iterable<FanOutFrame> {
  const reader = new Reader(message);
  while (!reader.done) {
    const kind = reader.varint();
    if (kind === 0) yield { type: 'join', response: reader.varint(), after: reader.varint() };
    else if (kind === 1) yield { type: 'end', response: reader.varint() };
    else {
      const answers = Array.from({ length: kind - 1 }, () => reader.varint());
      yield { type: 'data', answers, parts: [reader.bytes()] };
    }
  }
}
