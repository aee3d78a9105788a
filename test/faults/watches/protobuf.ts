/** Reads the few protobuf fields that the checker compares, by the numbers of Kubernetes' `generated.proto` files. */
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import type { Json } from './target.ts';

const MAGIC = Buffer.from('k8s\0');

class Message {
  readonly #fields: { number: number; value: Buffer | number }[] = [];

  constructor(bytes: Uint8Array) {
    for (const reader = new BinaryReader(bytes); reader.pos < reader.len;) {
      const [number, type] = reader.tag();
      this.#fields.push({
        number,
        value: type === WireType.Varint ? Number(reader.int64()) : Buffer.from(reader.bytes()),
      });
    }
  }

  bytes(number: number): Buffer {
    return (this.#fields.find((field) => field.number === number)?.value as Buffer | undefined) ?? Buffer.alloc(0);
  }

  text(number: number, encoding?: BufferEncoding): string {
    return this.bytes(number).toString(encoding);
  }

  message(number: number): Message {
    return new Message(this.bytes(number));
  }

  repeated(number: number): Message[] {
    return this.#fields.flatMap((field) => (field.number === number ? new Message(field.value as Buffer) : []));
  }

  map(number: number, encoding?: BufferEncoding): Record<string, string> {
    return Object.fromEntries(this.repeated(number).map((entry) => [entry.text(1), entry.text(2, encoding)]));
  }
}

const CONTENTS: Readonly<Record<string, (message: Message) => object>> = {
  'v1 ConfigMap': (message) => ({ data: message.map(2) }),
  'v1 Secret': (message) => ({ data: message.map(2, 'base64') }),
  'v1 Event': (message) => ({ reason: message.text(3), message: message.text(4), type: message.text(9) }),
  'events.k8s.io/v1 Event': (message) => ({ reason: message.text(7), note: message.text(10), type: message.text(11) }),
};

function objectOf(message: Message, apiVersion: string, kind: string): object {
  const meta = message.message(1);
  if (kind === 'Status') return { message: message.text(3), code: Number(message.text(6)) };
  if (kind.endsWith('List')) {
    const items = message.repeated(2).map((item) => objectOf(item, apiVersion, kind.slice(0, -'List'.length)));
    return { metadata: { resourceVersion: meta.text(2), continue: meta.text(3) }, items };
  }
  const names = { name: meta.text(1), namespace: meta.text(3), resourceVersion: meta.text(6) };
  const metadata = { ...names, labels: meta.map(11), annotations: meta.map(12) };
  return { metadata, ...CONTENTS[`${apiVersion} ${kind}`]?.(message) };
}

/** An object or list, in the shape of its JSON. */
export function decodeProtobuf(bytes: Buffer): Json {
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) throw new Error('a protobuf object lacks its prefix');
  const envelope = new Message(bytes.subarray(MAGIC.length));
  const [apiVersion, kind] = [envelope.message(1).text(1), envelope.message(1).text(2)];
  return { apiVersion, kind, ...objectOf(envelope.message(2), apiVersion, kind) };
}

export function decodeProtobufEvent(bytes: Buffer): { type: string; object: Json } {
  const event = new Message(bytes);
  return { type: event.text(1), object: decodeProtobuf(event.message(2).bytes(1)) };
}
