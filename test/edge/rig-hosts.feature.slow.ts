import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { generateRootKey } from '../../src/apiserver/tenants/root-key.ts';
import { clusterKeys } from '../../src/local/pki/certificates.ts';
import { hasName } from '../../src/local/pki/x509.ts';
import { parseRigFlags } from './flags.ts';
import type { Bundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { probeBundle } from './rig/support/probe.ts';

const ECHO = `export class Probe {}
export default {
  async fetch(request, env) {
    const seen = { url: request.url, headers: Object.fromEntries(request.headers), body: await request.text(), env };
    const headers = [['location', '/next'], ['set-cookie', 'a=1'], ['set-cookie', 'b=2']];
    return Response.json(seen, { status: 302, headers });
  },
};`;
const NAMES = ['localhost', '127.0.0.1', '::1', '198.18.0.1'];

const data = mkdtempSync(join(tmpdir(), 'gunwale-edge-hosts-'));
let rig: Rig;

beforeAll(async () => {
  await clusterKeys(join(data, 'pki'), NAMES);
  writeFileSync(join(data, 'edge-root-key'), generateRootKey());
  const modules: Bundle['modules'] = [{ name: 'probe.js', type: 'ESModule', contents: ECHO }];
  const { ingressDomain } = parseRigFlags(['--ingress-domain', 'ingress.localhost']);
  const versions = { echo: await probeBundle('echo', { modules }) };
  rig = await startRig({ data, ingressDomain: ingressDomain!, versions, bindings: {} });
});
afterAll(async () => {
  await rig?.stop();
  rmSync(data, { recursive: true, force: true });
});

test('adds the wildcard to a certificate that was generated beforehand', () => {
  const certificate = new X509Certificate(readFileSync(join(data, 'pki/server.crt')));
  expect([...NAMES, 'app.ingress.localhost'].filter((name) => !hasName(certificate, name))).toEqual([]);
});

test('sends a streamed request to a host, and returns the response as it is', async () => {
  const { port } = new URL(rig.url);
  const response = await rig.fetch('/path', { host: 'app.ingress.localhost', body: Readable.from(['a', 'b']) });
  expect([response.status, response.headers.getSetCookie()]).toEqual([302, ['a=1', 'b=2']]);
  expect(await response.json()).toMatchObject({
    url: `https://app.ingress.localhost:${port}/path`,
    headers: { 'cf-connecting-ip': '127.0.0.1' },
    body: 'ab',
    env: { GUNWALE_INGRESS_DOMAIN: `ingress.localhost:${port}` },
  });
});
