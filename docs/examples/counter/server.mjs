// Counts visits in a volume, and is an admission webhook that refuses empty ConfigMaps.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { json } from 'node:stream/consumers';

const FILE = '/data/visits';

createServer((request, response) => {
  if (request.url !== '/' || request.headers['user-agent'] === 'gunwale-probe') return response.writeHead(204).end();
  const visits = (existsSync(FILE) ? Number(readFileSync(FILE, 'utf8')) : 0) + 1;
  writeFileSync(FILE, String(visits));
  response.setHeader('content-type', 'text/html').end(`<h1>Visit number ${visits}</h1>`);
}).listen(8080);

const tls = { cert: readFileSync('/tls/tls.crt'), key: readFileSync('/tls/tls.key') };
createSecureServer(tls, async (incoming, outgoing) => {
  const { apiVersion, kind, request } = await json(incoming);
  const allowed = request.object.data !== undefined;
  const response = { uid: request.uid, allowed, status: allowed ? undefined : { message: 'it has no data' } };
  outgoing.setHeader('content-type', 'application/json').end(JSON.stringify({ apiVersion, kind, response }));
}).listen(8443);

process.on('SIGTERM', () => process.exit());
