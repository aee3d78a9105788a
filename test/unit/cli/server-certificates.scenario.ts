import { createServer as createProxy } from 'node:http';
import { createServer } from 'node:https';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { describe, expect, onTestFinished, test } from 'vitest';
import { pem } from '../../conformance/x509.mjs';
import { gunwale, listen, type Outcome } from '../../e2e/cli/run.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { CN, certificateOf, der, ed25519, IS_CA, KEYS, rdn } from '../../upstream/certificates/encode.ts';
import { alternativeNames } from '../../upstream/certificates/oddities.ts';

/** The URL of a proxy that leads to one port. */
async function proxyTo(port: number): Promise<string> {
  const proxy = createProxy().on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => {});
  });
  onTestFinished(() => void proxy.close());
  return `http://127.0.0.1:${await listen(proxy)}`;
}

/** Lists the clusters of a server named `api`, and expects it to be `name`. */
async function list(name: string, isProxied: boolean): Promise<Outcome> {
  const ca = { rdns: [rdn(CN, 'ca')], extensions: [IS_CA], key: KEYS.secp256k1! };
  const leaf = { rdns: [rdn(CN, 'api')], extensions: [alternativeNames(der(0x82, 'api'))], key: ed25519(1) };
  const [authority, cert] = [ca, leaf].map((party) => pem('CERTIFICATE', certificateOf(party, ca)));
  const key = leaf.key.privateKey.export({ type: 'pkcs8', format: 'pem' });
  const server = createServer({ cert, key }, (_, response) => response.end('{"metadata":{},"items":[]}'));
  onTestFinished(() => server.close().closeAllConnections());
  const port = await listen(server);
  const cluster = {
    server: `https://127.0.0.1:${port}`,
    'certificate-authority-data': btoa(authority!),
    'tls-server-name': name,
    'proxy-url': isProxied ? await proxyTo(port) : undefined,
  };
  const config = JSON.stringify({
    clusters: [{ name: 'a', cluster }],
    users: [{ name: 'a', user: { token: 't' } }],
    contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
    'current-context': 'a',
  });
  return gunwale(['cluster', 'list', '--kubeconfig=config'], temporaryFolder({ config })).ended;
}

describe.each([false, true])('a CA on the curve secp256k1 (through a proxy: %s)', (isProxied) => {
  test('does not crash the command', async () => {
    expect(await list('api', isProxied)).toMatchObject({ code: 0 });
  });

  test("does not vouch for another server's name", async () => {
    expect(await list('other', isProxied)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("not in the cert's altnames"),
    });
  });
});
