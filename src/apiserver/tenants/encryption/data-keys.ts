import { atRevision } from '../../../protocol/storage/at-revision.ts';
import { type Condition, type Keyspace, SETTINGS_KEY, type StoredRecord } from '../../../protocol/storage/keyspace.ts';
import { Cipher } from './cipher.ts';
import type { EncryptionSettings } from './settings.ts';

type OpenSettings = (record: StoredRecord) => Promise<EncryptionSettings | undefined>;

/** An isolate's cache of one tenant's data keys, from the newest settings record that it has seen. */
export class DataKeys {
  readonly #open: OpenSettings;
  #known: { record: StoredRecord | undefined; cipher?: Cipher } | undefined;
  /** For responses that were in flight when their key was dropped. */
  #previous: Cipher | undefined;

  /** `open` throws if the root key is wrong. */
  constructor(open: OpenSettings) {
    this.#open = open;
  }

  /** Takes the result of any read of the settings record, which saves one here. Older results are ignored. */
  note(record: StoredRecord | undefined): void {
    if (this.#known === undefined || (record?.modRevision ?? 0) > (this.#known.record?.modRevision ?? 0)) {
      // A cluster that was rebuilt from an older backup uses key ids a second time.
      const isRebuilt = record?.createRevision !== this.#known?.record?.createRevision;
      this.#previous = isRebuilt ? undefined : (this.#known?.cipher ?? this.#previous);
      this.#known = { record };
    }
  }

  /** The cached keys, and a condition that holds while they are current. */
  async forWrite(keyspace: Keyspace): Promise<{ cipher: Cipher; condition: Condition }> {
    if (this.#known === undefined) await this.#refresh(keyspace);
    const { record } = this.#known!;
    return { condition: atRevision(SETTINGS_KEY, record?.modRevision), cipher: await this.#cipher() };
  }

  /** Reads the settings again if the key is newer than the cached ones. */
  async forRead(keyspace: Keyspace, keyId: number): Promise<Cipher> {
    if (this.#previous?.has(keyId)) return this.#previous;
    // A read at resourceVersion=0 must work without a quorum, so any replica is tried first.
    for (const type of ['any', 'linearizable'] as const) {
      const cipher = this.#known && (await this.#cipher());
      if (cipher !== undefined && cipher.newestId >= keyId) return cipher;
      await this.#refresh(keyspace, type);
    }
    return this.#cipher();
  }

  async #refresh(keyspace: Keyspace, type: 'any' | 'linearizable' = 'linearizable'): Promise<void> {
    this.note((await keyspace.get([SETTINGS_KEY], { type })).records[0]);
  }

  /** Caches the result, not the promise, which would be cancelled with its request. */
  async #cipher(): Promise<Cipher> {
    const known = this.#known!;
    known.cipher ??= await Cipher.of((known.record && (await this.#open(known.record)))?.keys ?? []);
    return known.cipher;
  }
}
