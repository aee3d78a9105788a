import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { encodeTarget, KEY_HEADER, TARGET_HEADER } from '../../../../src/apiserver/outbound/egress-protocol.ts';
import { clearTextEgressWarning } from '../../../../src/cli/deploy/bindings.ts';
import type { WranglerConfig } from '../../../../src/local/wrangler.ts';
import { gunwale, listen, type Running } from '../../../e2e/cli/run.ts';
import { authority } from '../../../support/authority.ts';
import { freePort } from '../../../support/ports.ts';

const KEY = 'k'.repeat(32);
const TLS = ['--tls-cert-file', 'cert', '--tls-private-key-file', 'key'];
const folder = mkdtempSync(join(tmpdir(), 'egress-tls-'));
const ca = await authority('egress');
for (const [name, content] of Object.entries({ ...(await ca.issue(['127.0.0.1'])), secret: KEY }))
  writeFileSync(join(folder, name), content);
afterAll(() => rmSync(folder, { recursive: true }));

const egress = (...args: string[]): Running => gunwale(['egress', '--key-file', 'secret', ...args], folder);

test('the service serves TLS', async () => {
  const peer = createServer((_, response) => response.end('reached'));
  const [url, port] = [`http://127.0.0.1:${await listen(peer)}/`, await freePort()];
  const service = egress('--port', String(port), ...TLS);
  onTestFinished(async () => void [peer.close(), await service.stop()]);
  await service.printed('with TLS');
  const headers = { [KEY_HEADER]: KEY, [TARGET_HEADER]: encodeTarget({ url }) };
  const [response] = await once(get({ host: '127.0.0.1', port, ca: ca.certificate, headers }), 'response');
  expect(await text(response)).toBe('reached');
});

// No machine has this address, so the service ends without listening.
const ELSEWHERE = ['--host', '203.0.113.1'];

test.each([
  [ELSEWHERE, true],
  [[...ELSEWHERE, ...TLS], false],
])('with %j it warns of clear text: %s', async (args, warns) => {
  const { stderr } = await egress(...args).ended;
  expect([stderr.includes('clear text'), stderr.includes('203.0.113.1')]).toEqual([warns, true]);
});

test('a certificate needs its key', async () => {
  expect((await egress(...TLS.slice(0, 2)).ended).stderr).toContain('must be given together');
});

test.each([
  [{ EGRESS_URL: 'http://a.example' }, undefined, true],
  [{}, 'http://a.example', true],
  [{ EGRESS_URL: 'https://a.example' }, 'http://a.example', false],
  [{}, undefined, false],
])('deploy with %j over %s warns: %s', (vars, deployed, warns) => {
  const bindings = [{ name: 'EGRESS_URL', type: 'plain_text', text: deployed }];
  expect(clearTextEgressWarning({ vars } as WranglerConfig, bindings) !== undefined).toBe(warns);
});
