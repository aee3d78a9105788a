/** A part that has nothing to remember returns undefined. */
type Part = () => unknown;

/** What the loops remember across hibernation and crashes. All parts share one row, because each row written is billed. */
export class StoredState {
  isInherited = false;
  readonly #storage: DurableObjectStorage;
  readonly #key: string;
  readonly #parts = new Map<string, Part>();
  #stored: Record<string, unknown> = {};
  #text = '{}';
  #stopped = false;

  private constructor(storage: DurableObjectStorage, key: string) {
    this.#storage = storage;
    this.#key = key;
  }

  static async open(storage: DurableObjectStorage, key = 'state'): Promise<StoredState> {
    const state = new StoredState(storage, key);
    state.#text = (await storage.get<string>(key)) ?? '{}';
    state.#stored = JSON.parse(state.#text);
    return state;
  }

  get isEmpty(): boolean {
    return this.#text === '{}';
  }

  /** Starts from another object's parts. Call it before {@link part}. */
  inherit(parts: Record<string, unknown>): void {
    [this.#stored, this.isInherited] = [parts, true];
  }

  current(name: string): unknown {
    return this.#parts.get(name)?.();
  }

  /** Returns the stored value. Later saves store what `current` gives. */
  part<T>(name: string, current: () => T | undefined): T | undefined {
    this.#parts.set(name, current);
    return this.#stored[name] as T | undefined;
  }

  /** Resolves once the state is on disk: a write that is only queued is lost if the isolate then hangs. */
  async save(): Promise<void> {
    const text = JSON.stringify(Object.fromEntries([...this.#parts].map(([name, current]) => [name, current()])));
    if (this.#stopped) return;
    if (text !== this.#text) {
      this.#text = text;
      await (text === '{}' ? this.#storage.delete(this.#key) : this.#storage.put(this.#key, text));
    }
    await this.#storage.sync();
  }

  /** Nothing is stored afterwards. */
  stop(): void {
    this.#stopped = true;
  }
}
