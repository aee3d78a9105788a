// @ts-check
// npm's `postinstall` script. Gunwale works without it, so a failure is only a warning.

import { existsSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isCheckout, root } from './launch.mjs';
import { linkProgram } from './platform/system.mjs';
import { findNode, installNode, isCurrentNode, nodeInCache, nodeInPackage } from './private-node.mjs';

/**
 * Makes `npx wrangler` and `npx vitest` in a checkout use the private Node.js.
 * @param {string} node
 */
function linkForNpx(node) {
  const link = join(root, 'node_modules/.bin', basename(node));
  rmSync(link, { force: true });
  linkProgram(node, link);
}

try {
  // The package's other users cannot read this user's cache.
  if (!isCurrentNode && [undefined, nodeInCache()].includes(findNode(root))) await installNode(nodeInPackage(root));
  if (!isCurrentNode && isCheckout && existsSync(nodeInPackage(root))) linkForNpx(nodeInPackage(root));
} catch (error) {
  process.stderr.write(`gunwale: ${error}\nA command that needs a newer Node.js will try again.\n`);
}
