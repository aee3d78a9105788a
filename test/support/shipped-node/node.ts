/** The Node.js that runs the action on GitHub and the agent in a container node, whichever one runs the tests. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { installNode, nodeInPackage } from '../../../src/local/private-node.mjs';
import { CHECKOUT } from '../../runner/execute.ts';

export const SHIPPED_NODE = nodeInPackage(join(CHECKOUT, 'node_modules/.cache/gunwale/shipped-node'));

/** Needs the npm registry. */
export async function installShippedNode(): Promise<void> {
  if (!existsSync(SHIPPED_NODE)) await installNode(SHIPPED_NODE);
}
