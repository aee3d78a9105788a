import { expect, it } from 'vitest';
import { Player, playAlone } from '../../faults/simulation/players.ts';
import { SCENARIOS, scenarioOf } from '../../faults/simulation/scenario.ts';

const SEEDS = [1, 3, 4];

it('a simulated run follows from its seed: alone, after others and with its story told', async () => {
  const optionsOf = (seed: number, story = false) => {
    const scenario = scenarioOf(seed);
    return { seed, scenario, operations: scenario === 'storage' ? 60 : 200, files: false, story };
  };
  const alone = await Promise.all(SEEDS.map((seed) => playAlone(optionsOf(seed))));
  const player = await Player.start(SCENARIOS);
  for (const { seed, digest, error } of [...alone, alone[0]!]) {
    expect(error).toBeUndefined();
    expect(await player.play(optionsOf(seed, seed > 1))).toMatchObject({ seed, digest });
  }
  player.end();
  expect(new Set(alone.map(({ digest }) => digest)).size).toBe(SEEDS.length);
}, 60_000);
