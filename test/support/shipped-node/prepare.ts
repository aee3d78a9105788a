// Downloads the action's Node.js while the network is reachable.
import { installShippedNode } from './node.ts';

await installShippedNode();
