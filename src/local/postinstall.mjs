// @ts-check
// npm's `postinstall` script. Gunwale works without it, so a failure is only a warning.

import { root } from './launch.mjs';
import { findNode, installNode, isCurrentNode, nodeInCache, nodeInPackage } from './private-node.mjs';

try {
  // The package's other users cannot read this user's cache.
  if (!isCurrentNode && [undefined, nodeInCache()].includes(findNode(root))) await installNode(nodeInPackage(root));
} catch (error) {
  process.stderr.write(`gunwale: ${error}\nA command that needs a newer Node.js will try again.\n`);
}
