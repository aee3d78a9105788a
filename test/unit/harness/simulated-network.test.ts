import { expect, it } from 'vitest';
import { Network, type Server } from '../../faults/simulation/network.ts';
import { World } from '../../faults/simulation/world.ts';

/** Calls a server over a network that duplicates everything. Returns how many copies arrived and how many were heard of. */
function callDuplicated(operation: string): Promise<{ served: number; answered: number }> {
  const world = new World(1, false);
  const network = new Network(world);
  network.weather.duplication = 1;
  const counts = { served: 0, answered: 0 };
  const server: Server = {
    name: 'replica',
    actor: () => undefined,
    gate: (run) => run(),
    serve: (_operation, body, reply) => {
      counts.served++;
      reply.answer(body);
    },
  };
  const answered = () => counts.answered++;
  network.call({ ...server, name: 'isolate' }, server, operation, Uint8Array.of(1)).then(answered, () => undefined);
  world.run(() => false);
  return new Promise((resolve) => setImmediate(() => resolve(counts)));
}

it('never lets the sender of a duplicated write take the refusal of one copy for final', async () => {
  expect(await callDuplicated('propose?suspect=1')).toEqual({ served: 2, answered: 0 });
  expect(await callDuplicated('get')).toEqual({ served: 2, answered: 1 });
});
