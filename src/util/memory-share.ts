const shares = new WeakMap<AbortSignal, MemoryShare>();

/** What one tenant's requests hold of the memory budget, by kind of work. */
export class MemoryShare {
  readonly #held = new Map<string, number>();

  static of(signal: AbortSignal | undefined): MemoryShare | undefined {
    return signal && shares.get(signal);
  }

  /** Counts the reservations that are made with a request's signal. */
  include(signal: AbortSignal): void {
    shares.set(signal, this);
  }

  /** What counts against a new reservation. */
  held(kind: string, _isSmall = false): number {
    return this.#held.get(kind) ?? 0;
  }

  add(kind: string, bytes: number): void {
    this.#held.set(kind, this.held(kind) + bytes);
  }
}
