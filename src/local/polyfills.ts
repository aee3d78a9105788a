/** What the standard library lacks or gets wrong in a supported Node.js. Each bundle imports this first. */

import { TLSSocket } from 'node:tls';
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

// To check a server's name, Node.js describes its whole chain, and version 24 crashes on a CA whose curve has no NIST name,
// such as secp256k1. The check reads only the leaf. A subclass of Agent would miss the sockets that go through a proxy.
const { getPeerCertificate } = TLSSocket.prototype;
Object.assign(TLSSocket.prototype, {
  getPeerCertificate(this: TLSSocket): object {
    return getPeerCertificate.call(this, false);
  },
});
