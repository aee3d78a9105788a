import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { encodeTarget, KEY_HEADER, TARGET_HEADER } from '../../../src/apiserver/outbound/egress-protocol.ts';
import { openEgress } from '../../../src/egress/index.ts';
import { utf8Bytes } from '../../../src/util/utf8-bytes.ts';
import { freePort } from '../../support/ports.ts';

test('a streamed request and its streamed response keep the bytes of their headers', async () => {
  const peer = createServer(({ headers }, response) => {
    response.writeHead(200, { 'x-seen': headers['x-name']! }).write(Buffer.from('a'));
    response.end();
  });
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const address = { host: '127.0.0.1', port: await freePort() };
  const egress = await openEgress(address, 'key');
  onTestFinished(() => {
    egress.close();
    peer.close();
  });
  const name = utf8Bytes('équipe');
  const target = encodeTarget({ url: `http://127.0.0.1:${(peer.address() as AddressInfo).port}/` });
  const headers = { [KEY_HEADER]: 'key', [TARGET_HEADER]: target, 'transfer-encoding': 'chunked', 'x-name': name };
  const [response] = await once(request({ ...address, method: 'POST', headers }).end(Buffer.from('b')), 'response');
  expect(response.resume().headers['x-seen']).toBe(name);
});
