/** Protobuf of built-in records in their storage version, and the sizes from which a list computes its length. */
import type { StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { keepsRawJson, type Message } from '../plan.ts';
import { writeEnvelope, writeWatchFrame } from './envelope.ts';
import { LIST_ITEMS } from './list.ts';
import { messageOf } from './protobuf.ts';
import { Transcoder } from './transcode.ts';
import { fieldLength, Reader, Writer } from './wire.ts';

/**
 * Stored sizes of another format are ignored. Raise it whenever a stored value could encode to another length, as when a
 * message gains a field; a test compares the encoder's output with a fingerprint.
 */
export const SIZES_FORMAT = 1;

type Stored = Pick<StoredRecord, 'value' | 'modRevision'>;

/** Shared by all encoders, which are synchronous. */
const writer = new Writer();
const transcoder = new Transcoder(writer);
/** Isolate cache, constant once built. */
const encoders = new Map<string, RecordEncoder>();

/**
 * The encoder for records of a kind. That of PartialObjectMetadata takes any built-in record. Throws `ProtobufError` for a
 * kind without a message.
 */
export function recordEncoder(groupVersion: string, kind: string): RecordEncoder {
  const key = `${groupVersion} ${kind}`;
  if (!encoders.has(key)) encoders.set(key, new RecordEncoder(groupVersion, kind));
  return encoders.get(key)!;
}

export class RecordEncoder {
  readonly #groupVersion: string;
  readonly #kind: string;
  readonly #plan: Message;
  readonly #rawJson: boolean;

  constructor(groupVersion: string, kind: string) {
    this.#groupVersion = groupVersion;
    this.#kind = kind;
    this.#plan = messageOf(groupVersion, kind);
    this.#rawJson = keepsRawJson(groupVersion, kind);
  }

  /** A response body, as `encodeProtobuf` gives it. */
  object(record: Stored): Uint8Array {
    return encoded(() => this.#enveloped(record));
  }

  /** Consecutive frames of a watch, as `encodeWatchFrame` gives them. */
  watchFrames(events: readonly { type: string; record: Stored }[]): Uint8Array {
    return encodedSeries(events.length, () => {
      for (const { type, record } of events.toReversed()) writeWatchFrame(writer, type, () => this.#enveloped(record));
    });
  }

  /** Consecutive items of a list, as `encodeListItems` gives them. */
  items(records: readonly Stored[]): Uint8Array {
    return encodedSeries(records.length, () => {
      for (const record of records.toReversed()) {
        const mark = writer.mark();
        this.#write(record);
        writer.message(LIST_ITEMS, mark);
      }
    });
  }

  /** The length of a record in {@link items}, from its tag alone; undefined if that has no usable sizes. */
  itemLength({ meta, modRevision }: Pick<StoredRecord, 'meta' | 'modRevision'>): number | undefined {
    const [format, metadata = 0, rest = 0] = meta.tag.sizes ?? [];
    if (format !== SIZES_FORMAT) return undefined;
    const others = this.#kind === 'PartialObjectMetadata' ? 0 : rest;
    return fieldLength(fieldLength(metadata + String(modRevision).length) + others);
  }

  /** For `ValueTag.sizes`: the format, the length of the metadata with an empty resourceVersion, and that of the rest. */
  sizes(value: Uint8Array): number[] {
    try {
      transcoder.write(this.#plan, value, '', this.#rawJson);
      // Metadata is field 1 of every stored kind.
      const metadata = new Reader(writer.view(), 1).varint();
      return [SIZES_FORMAT, metadata, writer.mark() - fieldLength(metadata)];
    } catch {
      // A value without a protobuf form fails when that form is requested, not when it is written.
      return [];
    } finally {
      writer.reset();
    }
  }

  #enveloped(record: Stored): void {
    writeEnvelope(writer, this.#groupVersion, this.#kind, () => this.#write(record));
  }

  #write({ value, modRevision }: Stored): void {
    transcoder.write(this.#plan, value, String(modRevision), this.#rawJson);
  }
}

/** A template never outlasts one output, so it serves only the tenant that it came from. */
const encodedSeries = (records: number, write: () => void): Uint8Array =>
  encoded(records > 1 ? () => transcoder.series(write) : write);

function encoded(write: () => void): Uint8Array {
  try {
    write();
    return writer.finish();
  } finally {
    writer.reset();
  }
}
