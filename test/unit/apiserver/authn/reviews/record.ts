/**
 * Records kube-apiserver's reviews of the tokens in cases.ts. Build it and etcd first (test/README.md), then:
 *
 *     sh test/runner/network.sh node test/unit/apiserver/authn/reviews/record.ts 1.36
 */

import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { isRelease, PATCH_VERSIONS, RELEASES } from '../../../../../src/machinery/api/releases.ts';
import { unexpected } from '../../../../generator/server/client.ts';
import { withControlPlane } from '../../../../generator/server/control-plane.ts';
import { CHECKOUT } from '../../../../runner/execute.ts';
import { authority } from '../../../../support/authority.ts';
import { authentication, keys, makeTokens, PEER, respond, reviewAll, type Send } from './cases.ts';

const release = process.argv[2];
if (!isRelease(release)) throw new Error(`name a release: ${RELEASES.join(', ')}`);
const version = PATCH_VERSIONS[release];
const env = { ...process.env, KUBERNETES_VERSION: version };
const [programs = '', module = ''] = execFileSync(join(CHECKOUT, 'test/reference/build.sh'), ['--paths'], {
  env,
  encoding: 'utf8',
}).split('\n');

const { hostname, port } = new URL(PEER);
const ca = await authority('peer');
const peer = createServer(await ca.issue([hostname]), async (incoming, outgoing) => {
  const response = respond(incoming.url!, await text(incoming));
  outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text());
}).listen(Number(port), hostname);

const files = {
  'service-account-key-file': keys.publicKey.export({ type: 'spki', format: 'pem' }),
  'authentication-config': JSON.stringify({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'AuthenticationConfiguration',
    ...authentication(ca.certificate),
  }),
  'authentication-token-webhook-config-file': JSON.stringify({
    clusters: [{ name: 'peer', cluster: { server: PEER, 'certificate-authority-data': btoa(ca.certificate) } }],
    contexts: [{ name: 'peer', context: { cluster: 'peer' } }],
    'current-context': 'peer',
  }),
};
const folder = mkdtempSync(join(tmpdir(), 'token-reviews-'));
const flags = Object.entries(files).map(([flag, content]) => {
  writeFileSync(join(folder, flag), content);
  return `--${flag}=${join(folder, flag)}`;
});

try {
  await withControlPlane(
    { version, programs, module },
    folder,
    [...flags, '--enable-bootstrap-token-auth'],
    async ({ client }) => {
      const send: Send = async (method, path, body) => {
        const response = await client.send(path, { method, body });
        if (response.status >= 300) throw unexpected(`${method} ${path}`, response);
        return JSON.parse(response.body);
      };
      const tokens = await makeTokens(send);
      // The first round starts the verifiers of distributed claims. Its results are cached for 10 s.
      await reviewAll(send, tokens);
      await setTimeout(11_000);
      writeFileSync(join(import.meta.dirname, `recorded-${release}.txt`), await reviewAll(send, tokens));
    },
  );
} finally {
  peer.close();
  rmSync(folder, { recursive: true });
}
