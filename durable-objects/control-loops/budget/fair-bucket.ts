/** Further shares are stored only as part of their parent. */
const MAX_STORED_SHARES = 1_000;
/** What rounding may leave of a share. */
const EPSILON = 1e-6;

/** `used` includes the shares, and may exceed their sum. */
export interface StoredUsage {
  used: number;
  shares?: [name: string, usage: StoredUsage][];
}

interface Usage {
  used: number;
  shares: Map<string, Usage>;
}

const unused = (): Usage => ({ used: 0, shares: new Map() });
const sumOf = (usages: Iterable<{ used: number }>): number => [...usages].reduce((sum, { used }) => sum + used, 0);

function load({ used, shares = [] }: StoredUsage): Usage {
  const loaded = new Map(shares.map(([name, share]) => [name, load(share)]));
  // An earlier release refills only the total.
  return { used, shares: sumOf(loaded.values()) > used + 1 ? new Map() : loaded };
}

function store({ used, shares }: Usage, above: number): StoredUsage {
  const kept = [...shares].filter(([, share]) => share.used > above);
  return kept.length === 0 ? { used } : { used, shares: kept.map(([name, share]) => [name, store(share, above)]) };
}

const flatten = (usage: Usage): Usage[] => [usage, ...[...usage.shares.values()].flatMap(flatten)];

/** Max-min fairness: equal parts, and what a share does not need goes to the others. */
function refill(usage: Usage, tokens: number): void {
  const unattributed = { ...unused(), used: Math.max(0, usage.used - sumOf(usage.shares.values())) };
  usage.used = Math.max(0, usage.used - tokens);
  if (usage.shares.size === 0) return;
  const shares = [unattributed, ...usage.shares.values()].sort((a, b) => a.used - b.used);
  let left = tokens;
  for (const [index, share] of shares.entries()) {
    const part = Math.min(share.used, left / (shares.length - index));
    refill(share, part);
    left -= part;
  }
  for (const [name, { used }] of usage.shares) if (used < EPSILON) usage.shares.delete(name);
}

/**
 * A token bucket that a tree of consumers shares. Each may use a fraction of what its siblings leave, so however many are
 * busy, a consumer that has used little finds tokens.
 */
export class FairBucket {
  readonly #root: Usage;

  constructor(stored: StoredUsage = { used: 0 }) {
    this.#root = load(stored);
  }

  get used(): number {
    return this.#root.used;
  }

  /** The path through the largest share of each level. */
  get top(): string[] {
    const path: string[] = [];
    for (let usage = this.#root; usage.shares.size > 0;) {
      const [name, share] = [...usage.shares].reduce((a, b) => (b[1].used > a[1].used ? b : a));
      path.push(name);
      usage = share;
    }
    return path;
  }

  /** The tokens that a consumer may still take, with one fraction for each level. Negative if it has overdrawn. */
  available(path: readonly string[], capacity: number, fractions: readonly number[]): number {
    let usage: Usage | undefined = this.#root;
    let tokens = capacity - usage.used;
    for (const [level, name] of path.entries()) {
      usage = usage?.shares.get(name);
      const used = usage?.used ?? 0;
      tokens = Math.min(tokens, fractions[level]! * (tokens + used) - used);
    }
    return tokens;
  }

  take(path: readonly string[], tokens: number): void {
    let usage = this.#root;
    usage.used += tokens;
    for (const name of path) {
      if (!usage.shares.has(name)) usage.shares.set(name, unused());
      usage = usage.shares.get(name)!;
      usage.used += tokens;
    }
  }

  refill(tokens: number): void {
    refill(this.#root, tokens);
  }

  /** Scales all use down to this total, if it is higher. */
  shrink(total: number): void {
    const factor = Math.min(1, total / this.used);
    for (const usage of flatten(this.#root)) usage.used *= factor;
  }

  stored(shares = MAX_STORED_SHARES): StoredUsage {
    const largest = flatten(this.#root).sort((a, b) => b.used - a.used);
    return store(this.#root, largest[shares]?.used ?? 0);
  }
}
