export interface Figure {
  name: string;
  value: number;
  target?: string;
  met?: boolean;
}

export function atMost(name: string, value: number, limit: number): Figure {
  return { name, value, target: `at most ${+limit.toFixed(2)}`, met: value <= limit };
}

/** By nearest rank. */
export function percentile(samples: number[], share: number): number {
  return samples.toSorted((a, b) => a - b)[Math.ceil(samples.length * share) - 1]!;
}

export async function timed<T>(work: () => Promise<T>): Promise<{ ms: number; result: T }> {
  const started = performance.now();
  const result = await work();
  return { ms: performance.now() - started, result };
}
