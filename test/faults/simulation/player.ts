// A process that plays one seed after the other, as its parent asks for them. Its arguments are the scenarios to load.
import './hooks.ts';
import type { Options } from './run.ts';

const { replaceGlobals } = await import('./globals.ts');
const players = {
  storage: await import('./run.ts'),
  // Loading the API server's modules takes longer than a seed.
  lifecycle: process.argv.includes('lifecycle') ? await import('./lifecycle/index.ts') : undefined,
};
const start = setImmediate;
replaceGlobals();
process.on('message', (options: Options) => {
  // Outside the message's own promise jobs: the simulation runs its own to the end.
  start(() => process.send!(players[options.scenario]!.play(options)));
});
process.send!('ready');
