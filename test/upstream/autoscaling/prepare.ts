/** Builds metrics-server without fetching the programs of a real node. Needs the network. */
import { PREPARATIONS } from '../../clients/nodes/programs.ts';

await PREPARATIONS['metrics-server']!();
