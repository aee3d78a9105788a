import { once } from 'node:events';
import { createServer, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { EgressTarget } from '../../../src/apiserver/outbound/egress-protocol.ts';
import { EgressAgents } from '../../../src/egress/agents.ts';
import { pem } from '../../conformance/x509.mjs';
import { CN, certificateOf, der, ed25519, hex, IS_CA, KEYS, rdn } from '../../upstream/certificates/encode.ts';
import { alternativeNames } from '../../upstream/certificates/oddities.ts';

/** Calls a peer named `hook`, whose CA is on the curve secp256k1. */
async function call(alternativeName: Buffer): Promise<number> {
  const ca = { rdns: [rdn(CN, 'ca')], extensions: [IS_CA], key: KEYS.secp256k1! };
  const leaf = { rdns: [rdn(CN, 'hook')], extensions: [alternativeNames(alternativeName)], key: ed25519(1) };
  const [authority, cert] = [ca, leaf].map((party) => pem('CERTIFICATE', certificateOf(party, ca)));
  const key = leaf.key.privateKey.export({ type: 'pkcs8', format: 'pem' });
  const server = createServer({ cert, key }, (_, response) => response.end()).listen(0, '127.0.0.1');
  const agent = new EgressAgents().secure({ authority } as EgressTarget, 'hook');
  onTestFinished(() => {
    agent.destroy();
    server.close();
  });
  await once(server, 'listening');
  const [response] = await once(
    get({ agent, host: '127.0.0.1', port: (server.address() as AddressInfo).port }),
    'response',
  );
  return response.resume().statusCode;
}

test('a curve without a NIST name does not crash the process', async () => {
  expect(await call(der(0x82, 'hook'))).toBe(200);
  await expect(call(der(0x82, 'other'))).rejects.toThrow('x509: certificate is valid for other, not hook');
});

test('the common name does not count', async () => {
  await expect(call(der(0x87, hex('7f000001')))).rejects.toThrow('not valid for any names, but wanted to match hook');
});
