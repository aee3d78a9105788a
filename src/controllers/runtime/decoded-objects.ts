/** The latest decoded version of objects. The registry adds what the controllers write, so that is not parsed at all. */
import type { ObjectCache } from '../../apiserver/request/client-request.ts';
import { deepCopy, type KubeObject } from '../../machinery/api/object.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { Revision, StoredRecord } from '../../protocol/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';

const MAX_BYTES = 4 << 20;
const ENTRY_BYTES = 600;
/** Heap of a decoded object for each byte of its JSON. */
const EXPANSION = 4;

/** It has no reference to the record, which would keep the whole response that it came in alive. */
interface Decoded {
  object: KubeObject;
  revision: Revision;
  bytes: number;
}

export class DecodedObjects implements ObjectCache {
  readonly #isWanted: (key: string) => boolean;
  readonly #byKey = new BudgetedCache<string, Decoded>(MAX_BYTES, ({ bytes }) => ENTRY_BYTES + EXPANSION * bytes);

  /** `isWanted` selects the keys to keep. */
  constructor(isWanted: (key: string) => boolean) {
    this.#isWanted = isWanted;
  }

  /** All callers get the same object, so nobody may change it. */
  shared(record: StoredRecord): KubeObject {
    return this.#find(record) ?? this.#keep(record, decodeStored(record));
  }

  /** As {@link shared}, but adds nothing. A pass over many records would displace the recent ones. */
  peek(record: StoredRecord): KubeObject {
    return this.#find(record) ?? decodeStored(record);
  }

  copyOf(record: StoredRecord): KubeObject {
    const known = this.#find(record);
    return known === undefined ? decodeStored(record) : deepCopy(known);
  }

  remember(record: StoredRecord, written: KubeObject): void {
    if (!this.#isWanted(record.key) || written.apiVersion !== record.meta.tag.storageVersion) return;
    const metadata = { ...written.metadata, resourceVersion: String(record.modRevision) };
    this.#keep(record, arrange({ ...written, metadata }));
  }

  #find({ key, modRevision }: StoredRecord): KubeObject | undefined {
    const known = this.#byKey.get(key);
    return known?.revision === modRevision ? known.object : undefined;
  }

  #keep({ key, modRevision: revision, value }: StoredRecord, object: KubeObject): KubeObject {
    if ((this.#byKey.get(key)?.revision ?? 0) < revision)
      this.#byKey.set(key, { object, revision, bytes: value.length });
    return object;
  }
}
