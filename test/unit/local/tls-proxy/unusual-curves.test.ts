import { once } from 'node:events';
import { createServer } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { startFront } from '../../../../src/local/tls-proxy/front.ts';
import { pem } from '../../../conformance/x509.mjs';
import { CN, certificateOf, ed25519, IS_CA, KEYS, rdn } from '../../../upstream/certificates/encode.ts';

test("a curve without a NIST name in a client's chain does not crash the process", async () => {
  const root = { rdns: [rdn(CN, 'root')], extensions: [IS_CA], key: ed25519(1) };
  const ca = { ...root, rdns: [rdn(CN, 'ca')], key: KEYS.secp256k1! };
  const chain = [certificateOf({ ...root, rdns: [rdn(CN, 'leaf')] }, ca), certificateOf(ca, root)];
  const key = root.key.privateKey.export({ type: 'pkcs8', format: 'pem' });
  const path = join(tmpdir(), `${crypto.randomUUID()}.sock`);
  const worker = createServer(({ headers }, response) => response.end(headers['x-cf'])).listen(path);
  const tls = { key, cert: pem('CERTIFICATE', certificateOf(root, root)) };
  const front = await startFront({ port: 0, host: '127.0.0.1', tls, upstream: { path }, cfBlobHeader: 'x-cf' });
  onTestFinished(() => {
    front.close();
    worker.close();
  });
  const cert = chain.map((der) => pem('CERTIFICATE', der)).join('');
  const [response] = await once(
    get({ host: '127.0.0.1', port: front.port, key, cert, rejectUnauthorized: false }),
    'response',
  );
  expect(await json(response)).toMatchObject({
    tlsClientAuth: { certChainRFC9440: `:${chain[1]!.toString('base64')}:` },
  });
});
