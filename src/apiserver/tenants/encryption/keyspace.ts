/**
 * Encrypts Secrets on their way to the replicas. It sits below the isolate's caches and shared watches, so a value is
 * decrypted once for all readers, and everything above sees plain values and their sizes.
 */
import {
  dataKeyIdOf,
  ENCRYPTED_PREFIXES,
  isEncrypted,
  isSensitiveKey,
} from '../../../protocol/storage/encrypted-value.ts';
import {
  type Batch,
  type Keyspace,
  type Operation,
  OverloadedError,
  type ProposeResult,
  type Revision,
  type StoredRecord,
  type WatchEvent,
  type WatchStream,
} from '../../../protocol/storage/keyspace.ts';
import { decodeRecord, encodeBody, stampRecord } from '../../../protocol/storage/records.ts';
import type { Cipher } from './cipher.ts';
import type { DataKeys } from './data-keys.ts';

/** Each further attempt of a write takes another change of the settings. */
const ATTEMPTS = 8;
const NO_VALUE = new Uint8Array();

const isSensitive = (part: Operation | Batch['conditions'][number]): boolean =>
  'key' in part && isSensitiveKey(part.key);

const isSensitivePut = (operation: Operation): operation is Extract<Operation, { type: 'put' }> =>
  operation.type === 'put' && isSensitiveKey(operation.key);

const isSensitiveRange = (prefix: string): boolean =>
  isSensitiveKey(prefix) || ENCRYPTED_PREFIXES.some((sensitive) => sensitive.startsWith(prefix));

/** Calls that cannot involve a sensitive key go straight to `inner`. */
export function encryptingKeyspace(inner: Keyspace, dataKeys: DataKeys): Keyspace {
  const encryption = new Encryption(inner, dataKeys);
  return {
    get(keys, consistency) {
      const reading = inner.get(keys, consistency);
      return keys.some(isSensitiveKey) ? reading.then((result) => encryption.read(result)) : reading;
    },
    list(request) {
      const reading = inner.list(request);
      return isSensitiveRange(request.prefix) ? reading.then((page) => encryption.read(page)) : reading;
    },
    propose: (batch, policyRevision) =>
      batch.operations.some(isSensitive) || batch.conditions.some(isSensitive)
        ? encryption.propose(batch, policyRevision)
        : inner.propose(batch, policyRevision),
    watch(request, signal) {
      const opening = inner.watch(request, signal);
      return isSensitiveRange(request.prefix) ? opening.then((stream) => encryption.stream(stream)) : opening;
    },
  };
}

class Encryption {
  readonly #inner: Keyspace;
  readonly #dataKeys: DataKeys;

  constructor(inner: Keyspace, dataKeys: DataKeys) {
    this.#inner = inner;
    this.#dataKeys = dataKeys;
  }

  async read<T extends { records: (StoredRecord | undefined)[] }>(result: T): Promise<T> {
    return { ...result, records: await this.#decryptAll(result.records) };
  }

  async propose(batch: Batch, policyRevision: Revision | undefined): Promise<ProposeResult> {
    const result = await (batch.operations.some(isSensitivePut)
      ? this.#write(batch, policyRevision)
      : this.#inner.propose(batch, policyRevision));
    if (result.ok) return { ...result, previous: await this.#decryptAll(result.previous) };
    return 'current' in result && result.current ? { ...result, current: await this.#decrypt(result.current) } : result;
  }

  stream(stream: WatchStream): WatchStream {
    return {
      next: () => stream.next().then((events) => events && this.#decryptEvents(events)),
      progress: () => stream.progress(),
      close: () => stream.close(),
    };
  }

  /** The added condition stops an isolate with outdated settings from storing plaintext or using a retired key. */
  async #write(batch: Batch, policyRevision: Revision | undefined): Promise<ProposeResult> {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const { cipher, condition } = await this.#dataKeys.forWrite(this.#inner);
      const conditions = [...batch.conditions, condition];
      const result = await encryptAll(cipher, batch.operations).then((operations) =>
        this.#inner.propose({ ...batch, conditions, operations }, policyRevision),
      );
      if (!('failed' in result) || result.failed !== condition) return result;
      this.#dataKeys.note(result.current);
    }
    throw new OverloadedError('the settings of the cluster keep changing');
  }

  async #decryptEvents(events: WatchEvent[]): Promise<WatchEvent[]> {
    const plain: WatchEvent[] = [];
    for (const event of events)
      plain.push('record' in event ? { ...event, record: await this.#decrypt(event.record) } : event);
    return plain;
  }

  async #decryptAll(records: (StoredRecord | undefined)[]): Promise<(StoredRecord | undefined)[]> {
    const plain: (StoredRecord | undefined)[] = [];
    for (const record of records) plain.push(record && isEncrypted(record) ? await this.#decrypt(record) : record);
    return plain;
  }

  async #decrypt(record: StoredRecord): Promise<StoredRecord> {
    if (!isEncrypted(record)) return record;
    const { key, meta, value, createRevision, modRevision } = record;
    const cipher = await this.#dataKeys.forRead(this.#inner, dataKeyIdOf(value));
    // The metadata is a view of the response, and would keep all its ciphertext in memory.
    const copy = decodeRecord(stampRecord(encodeBody(key, meta, NO_VALUE), createRevision, modRevision));
    copy.value = await cipher.decrypt(key, value);
    return copy;
  }
}

function encryptAll(cipher: Cipher, operations: Operation[]): Promise<Operation[]> {
  return Promise.all(
    operations.map(async (operation) =>
      isSensitivePut(operation)
        ? { ...operation, value: await cipher.encrypt(operation.key, operation.value) }
        : operation,
    ),
  );
}
