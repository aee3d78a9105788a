/** What Node.js 20 and 22 lack of the standard library. Each bundle imports this first. */

import { isNodeAtLeast, OLDEST_RUNTIME } from './private-node.mjs';

if (!isNodeAtLeast(OLDEST_RUNTIME)) {
  process.stderr.write(`gunwale: Node.js ${OLDEST_RUNTIME} or newer is needed, this is ${process.version}.\n`);
  process.exit(1);
}
// The bundler resolves these calls. Unlike imports, they cost a current Node.js nothing.
if (!isNodeAtLeast('22')) {
  require('core-js/es/array/from-async');
  require('core-js/es/iterator');
  require('core-js/es/map/group-by');
  require('core-js/es/object/group-by');
  require('core-js/es/promise/with-resolvers');
  require('core-js/es/set');
}
if (!isNodeAtLeast('24')) {
  require('core-js/es/async-disposable-stack');
  require('core-js/es/disposable-stack');
}
