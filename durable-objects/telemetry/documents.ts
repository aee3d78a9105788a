/** UTF-16 code units per row, which keeps a row under the platform's 2 MB. */
const PART_LENGTH = 600_000;

/** JSON values of any size in a Durable Object's key-value storage. */
export class Documents {
  readonly #kv: Pick<SyncKvStorage, 'get' | 'put' | 'delete'>;

  constructor(kv: Pick<SyncKvStorage, 'get' | 'put' | 'delete'>) {
    this.#kv = kv;
  }

  get<T>(name: string): T | undefined {
    let text = '';
    for (let part = 0; ; part++) {
      const next = this.#kv.get<string>(`${name}/${part}`);
      if (next === undefined) return part === 0 ? undefined : (JSON.parse(text) as T);
      text += next;
    }
  }

  put(name: string, value: unknown): void {
    const text = JSON.stringify(value);
    let part = 0;
    for (let at = 0; at < text.length; at += PART_LENGTH)
      this.#kv.put(`${name}/${part++}`, text.slice(at, at + PART_LENGTH));
    this.delete(name, part);
  }

  delete(name: string, firstPart = 0): void {
    // A delete is billed as a write, which costs a thousand reads.
    for (let part = firstPart; this.#kv.get(`${name}/${part}`) !== undefined; part++)
      this.#kv.delete(`${name}/${part}`);
  }
}
