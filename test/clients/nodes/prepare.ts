// usage: prepare.ts [PROGRAM...]   Needs the network.
import { fetchPrograms } from '../../node/programs.ts';
import { buildRuntime } from '../../node/runtime.ts';
import { PREPARATIONS } from './programs.ts';

await fetchPrograms();
await buildRuntime();
for (const name of process.argv.slice(2)) await PREPARATIONS[name]!();
