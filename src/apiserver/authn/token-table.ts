/** Takes time by the length of `a` only. */
export function equalText(a: string, b: string): boolean {
  let difference = a.length ^ b.length;
  for (let i = 0; i < a.length; i++) difference |= a.charCodeAt(i) ^ b.charCodeAt(i % Math.max(b.length, 1));
  return difference === 0;
}

const FNV_PRIME = 0x01000193;

/**
 * Values by secret token. A randomly seeded hash selects the candidates and a constant-time comparison decides, so the
 * time of a lookup does not depend on how much of a guess is right. Web Crypto's digests cost 5% of a GET.
 */
export class TokenTable<V> {
  readonly #seed = crypto.getRandomValues(new Int32Array(1))[0]!;
  readonly #buckets: Map<number, [token: string, value: V][]>;

  constructor(entries: [token: string, value: V][]) {
    this.#buckets = Map.groupBy(entries, ([token]) => this.#hash(token));
  }

  get(token: string): V | undefined {
    return this.#buckets.get(this.#hash(token))?.findLast(([known]) => equalText(token, known))?.[1];
  }

  #hash(token: string): number {
    let hash = this.#seed;
    for (let i = 0; i < token.length; i++) hash = Math.imul(hash ^ token.charCodeAt(i), FNV_PRIME);
    return hash;
  }
}
