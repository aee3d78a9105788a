import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { consolePage } from '../../src/cli/doctor/console.ts';
import { authentication, clientCertificatesIfEnabled } from '../../src/cli/doctor/identity.ts';
import { readiness } from '../../src/cli/doctor/index.ts';
import { controlLoops, unbufferedWatch, writeAndRead } from '../../src/cli/doctor/objects.ts';
import { replicaLocations } from '../../src/cli/doctor/replicas.ts';
import type { Result } from '../../src/cli/doctor/result.ts';
import { type Check, LABEL, Session } from '../../src/cli/doctor/session.ts';
import { Client } from '../../src/cli/shared/client.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { gunwale, outputOf } from '../e2e/cli/run.ts';
import { openZone, type Zone } from '../support/cloudflare/zone.ts';
import { type Rig, startRig } from './rig/rig.ts';

const SETTINGS = { edgeClientCertificates: true };
let rig: Rig;
let zone: Zone;

beforeAll(async () => {
  rig = await startRig({ isolates: 2, rtt: 20, mtls: true, settings: SETTINGS });
  zone = await openZone(join(rig.data, 'zone'), () => rig);
});

afterAll(async () => {
  zone.close();
  await rig.stop();
});

afterEach(async () => {
  zone.rule = undefined;
  await rig.configure({ faults: [] });
  await rig.provision(SETTINGS, true);
  for (const collection of ['/api/v1/configmaps', '/apis/certificates.k8s.io/v1/certificatesigningrequests'])
    expect(await rig.json(`${collection}?labelSelector=${LABEL}`)).toMatchObject({ items: [] });
});

/** Runs one check through the zone, which requests no client certificate. */
async function run(check: Check, waitMs = 60_000, requestMs = 60_000): ReturnType<Check> {
  const target = { server: zone.url, authority: zone.ca, authorization: `Bearer ${rig.operatorToken}` };
  const session = new Session(new Client(target, requestMs), waitMs);
  try {
    return await check(session);
  } finally {
    zone.rule = undefined;
    await session.cleanUp();
  }
}

function zoneKubeconfig(token: string): string {
  const file = join(rig.data, 'zone/kubeconfig');
  writeFileSync(file, kubeconfig(zone.url, zone.ca, { token }));
  return file;
}

test('a healthy deployment passes every check', async () => {
  const running = gunwale(['doctor', '-o', 'json', '--timeout=1m'], rig.data, {
    GUNWALE_KUBECONFIG: rig.operatorKubeconfig,
  });
  const results = JSON.parse(await outputOf(running)) as Result[];
  expect(results.map(({ status }) => status)).toEqual(Array(10).fill('ok'));
  expect(results[5]!.detail).toMatch(/^1 wnam \(leader\), 2 enam \(\d+ ms\), 3 weur \(\d+ ms\)$/);
});

test('a wrong token fails authentication and the command', async () => {
  const { code, stdout } = await gunwale(['doctor', '--kubeconfig', zoneKubeconfig('wrong')], rig.data).ended;
  expect(stdout).toMatch(/^failed +authentication .*not accepted/);
  expect(code).toBe(1);
});

test('Ctrl-C still deletes the test objects', async () => {
  const running = gunwale(['doctor', '--kubeconfig', zoneKubeconfig(rig.operatorToken)], rig.data);
  zone.rule = ({ method }) => void (method === 'PUT' && running.stop());
  const { code, stdout } = await running.ended;
  expect(stdout).toMatch(/interrupted\nok +cleanup/);
  expect(code).toBe(1);
});

test('authentication fails if anyone may read Secrets', async () => {
  const conditions = [{ path: '/readyz' }, { path: '/api/v1/namespaces/default/secrets' }];
  await rig.provision({
    authentication: { anonymous: { enabled: true, conditions } },
    authorization: { authorizers: [{ type: 'AlwaysAllow', name: 'alwaysallow' }] },
  });
  await expect(run(authentication)).rejects.toThrow('an anonymous request may list Secrets');
});

test('readiness fails behind a sign-in page', async () => {
  zone.rule = (_, response) => response.end('<html>Sign in</html>');
  await expect(run(readiness)).rejects.toThrow('something other than the cluster');
});

test('the console check fails if the page is rewritten, and is skipped where there is none', async () => {
  const page = await rig.fetch('/console/');
  const headers = { 'content-security-policy': page.headers.get('content-security-policy')! };
  const html = (await page.text()).replace('type="module"', 'type="deferred-module"');
  zone.rule = (_, response) => response.writeHead(200, headers).end(html);
  await expect(run(consolePage)).rejects.toThrow('was changed on the way');
  zone.rule = (_, response) => response.writeHead(403).end();
  expect(await run(consolePage)).toEqual({ skipped: expect.stringContaining('not served') });
});

test('write and read fails behind a cache', async () => {
  zone.rule = ({ method }, response) => method === 'GET' && response.end('{"data":{"value":"first"}}');
  await expect(run(writeAndRead)).rejects.toThrow('a read missed an acknowledged write');
});

test('the watch check fails if the body is held back', async () => {
  zone.rule = ({ url }, response) => {
    if (url!.includes('watch=true')) response.write = () => true;
  };
  await expect(run(unbufferedWatch, 0, 10_000)).rejects.toThrow('a watch event did not arrive');
});

test('the certificate check fails without mTLS, and is skipped if certificates are off', async () => {
  await expect(run(clientCertificatesIfEnabled)).rejects.toThrow('enable mTLS');
  await rig.provision({ edgeClientCertificates: false });
  expect(await run(clientCertificatesIfEnabled)).toEqual({ skipped: 'not enabled on this deployment' });
});

test('the control loop check fails if no garbage collector runs', async () => {
  await rig.provision({ controlLoops: 'none' });
  await expect(run(controlLoops, 2000)).rejects.toThrow('no garbage collector');
});

test('cleanup fails if deletes are blocked, and says how to finish', async () => {
  zone.rule = ({ method }, response) => method === 'DELETE' && response.writeHead(403).end();
  const check: Check = (session) => writeAndRead(session).then(() => session.cleanUp());
  await expect(run(check)).rejects.toThrow('kubectl delete configmaps,csr');
});

test('the replica check fails if one is unreachable', async () => {
  await rig.configure({ faults: [{ kind: 'retryable', to: 'default/main/3' }] });
  await expect(run(replicaLocations, 0)).rejects.toThrow('cannot reach replica 3');
});
