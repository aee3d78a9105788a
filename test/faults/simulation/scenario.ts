/** `storage`: one shard under every fault (run.ts). `lifecycle`: management operations on whole clusters (lifecycle/). */
export const SCENARIOS = ['storage', 'lifecycle'] as const;
export type Scenario = (typeof SCENARIOS)[number];

/** The scenario that a seed plays unless another is asked for. */
export const scenarioOf = (seed: number): Scenario => (seed % 3 === 0 ? 'lifecycle' : 'storage');
