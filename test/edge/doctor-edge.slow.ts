/** The checks of `gunwale doctor --full` that concern the edge and the Ingress's zone, each with its assumption broken. */
import { writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { Result } from '../../src/cli/doctor/result.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { gunwale } from '../e2e/cli/run.ts';
import { accessRedirect, browserCheck } from '../support/cloudflare/gates.ts';
import { CUSTOM_HOST, INGRESS_DOMAIN, openZone, type Rule, type Zone } from '../support/cloudflare/zone.ts';
import { DEFAULT_RULES, type Rules } from './rig/model.ts';
import { type Rig, startRig } from './rig/rig.ts';

const CHECKS =
  'first-byte,encodings,error-pages,user-agents,ingress-dns,ingress-certificate,ingress-pages,request-limits,idle-limit';
let rig: Rig;
let zone: Zone;

async function doctor(...flags: string[]): Promise<{ code: number | null; stdout: string; stderr: string }> {
  const file = join(rig.data, 'zone/kubeconfig');
  writeFileSync(file, kubeconfig(`https://${CUSTOM_HOST}`, zone.ca, { token: rig.operatorToken }));
  return gunwale(['doctor', '--kubeconfig', file, '--silence=3s', '--timeout=5s', ...flags], rig.data, zone.env).ended;
}

/** Expects that only this check fails, and that the report names no host. */
async function expectFailure(only: string, name: string, detail: RegExp): Promise<void> {
  const { code, stdout } = await doctor('--only', only, '-o', 'json');
  const failed = (JSON.parse(stdout) as Result[]).filter(({ status }) => status === 'failed');
  expect(failed, stdout).toMatchObject([{ name, detail: expect.stringMatching(detail) }]);
  expect(failed[0]!.assumptions!.filter(({ assumed, observed }) => assumed !== observed)).not.toEqual([]);
  expect(stdout).not.toMatch(/\.test\b|127\.0\.0\.1/);
  expect(code).toBe(1);
}

const useIngressDomain = (domain: string): Promise<void> =>
  rig.redeploy({ bindings: { ...rig.bindings, GUNWALE_INGRESS_DOMAIN: domain } });

/** Replaces a 502 or 504 of the hosts that match, as Cloudflare does for an origin. */
const errorPages =
  (hosts: RegExp, changed?: number): Rule =>
  ({ headers, url }, response: ServerResponse) => {
    const status = /(?:status=|doctor-)(50[24])\b/.exec(headers.host + url!)?.[1];
    return (
      status &&
      hosts.test(headers.host!) &&
      response.writeHead(changed ?? Number(status)).end('<html>Bad gateway</html>')
    );
  };

beforeAll(async () => {
  rig = await startRig({ isolates: 2 });
  await useIngressDomain(INGRESS_DOMAIN);
  zone = await openZone(join(rig.data, 'zone'), () => rig);
});

afterAll(async () => {
  zone.close();
  await rig.stop();
});

afterEach(async () => {
  [zone.rule, zone.unknownHosts] = [undefined, undefined];
  await rig.configure(DEFAULT_RULES);
});

test('a healthy zone passes, and each assumption stands beside what was observed', async () => {
  const { code, stdout } = await doctor('--only', `readiness,${CHECKS}`);
  console.log(stdout);
  expect([code, stdout.match(/^(?!ok| |$).*/gm)]).toEqual([
    0,
    [expect.stringMatching(/^skipped +idle limit +--silence is below/)],
  ]);
  expect(stdout).toContain(`https://${CUSTOM_HOST}`);
  expect(stdout).toContain("a response's headers arrive: assumed with the first byte; observed with the first byte");
  expect(stdout).toContain('Accept-Encoding in the Worker: assumed br, gzip; observed br, gzip');
  expect(stdout).toContain('clock during computation: assumed 0 ms; observed 0 ms');
  expect(stdout).toContain('idle limit: assumed 300 s; observed above 3 s');
});

test.each<[string, Partial<Rules>, RegExp]>([
  ['first byte', { heldBytes: 1024 }, /turn off response buffering/],
  ['encodings', { reportsAcceptEncoding: false }, /cannot tell which encodings/],
  ['idle limit', { idleTimeoutMs: 2_000 }, /ended after [\d.]+ s of silence/],
])('the check %s fails under %j', async (name, rules, detail) => {
  await rig.configure(rules);
  await expectFailure(name, name, detail);
});

test.each<[string, string, Rule, RegExp]>([
  ['error pages', 'a rule that changes the status', errorPages(/example/, 503), /a 502 arrived as "503/],
  ['ingress pages', 'a rule that changes the status', errorPages(/apps/, 503), /expected Gunwale's 502 page/],
  [
    'ingress pages',
    'no route',
    ({ headers }, response) => /apps/.test(headers.host!) && response.writeHead(522).end(),
    /must lead to this Worker/,
  ],
  ['user agents', 'the browser check', browserCheck, /as Python-urllib: .*Browser Integrity Check/],
  ['ingress pages', 'the browser check', browserCheck, /Browser Integrity Check/],
  [
    'request limits',
    'a limit on URLs',
    ({ url }, response) => url!.length > 8192 && response.writeHead(414).end(),
    /URL of \d+ bytes/,
  ],
  [
    'request limits',
    'a limit on headers',
    ({ rawHeaders }, response) => rawHeaders.join().length > 32_768 && response.writeHead(431).end(),
    /headers of \d+ bytes/,
  ],
  [
    'request limits',
    'a limit on bodies',
    ({ headers }, response) => Number(headers['content-length']) > 2 ** 20 && response.writeHead(413).end(),
    /stored row of/,
  ],
  [
    'encodings',
    'a proxy that asks for gzip',
    ({ headers }) => void Object.assign(headers, { 'accept-encoding': 'gzip' }),
    /encoding of a stream was changed/,
  ],
])('the check %s fails in a zone with %s', async (name, _, rule, detail) => {
  zone.rule = rule;
  await expectFailure(name, name, detail);
});

test("Cloudflare's own error pages are reported, and fail no check", async () => {
  zone.rule = errorPages(/./);
  const { code, stdout } = await doctor('--only', 'error pages,ingress pages');
  expect([code, stdout.match(/^skipped .*replaces the body of a 502 and a 504/gm)?.length]).toEqual([0, 2]);
  expect(stdout).toContain('body of a 502: assumed kept; observed replaced');
});

test('with its default silence, it finds the idle limit, and the watches outlast it', {
  timeout: 480_000,
}, async () => {
  const flags = ['doctor', '--kubeconfig', rig.operatorKubeconfig, '--only=idle-limit,silent-watch'];
  const { code, stdout } = await gunwale(flags, rig.data).ended;
  expect(stdout).toMatch(/^ok +idle limit .* ended after (299|300)[.\d]* s/m);
  expect(stdout).toMatch(/^ok +silent watch .* after 39\d/m);
  expect(code).toBe(0);
});

const INGRESS = 'ingress-dns,ingress-certificate,ingress-pages';

test('a missing DNS record is reported once', async () => {
  zone.unknownHosts = /apps\.test/;
  await expectFailure(INGRESS, 'ingress dns', /add a proxied DNS record/);
});

test('behind Access, the first check names the remedy and the others are skipped', async () => {
  zone.rule = accessRedirect;
  const { code, stdout, stderr } = await doctor('--full');
  expect([code, (stdout + stderr).match(/bypass policy/g)], stdout + stderr).toEqual([1, ['bypass policy']]);
});

test("the probe route is the operator's, and bounds its silence", async () => {
  expect((await rig.fetch('/gunwale/v1/edge')).status).toBe(401);
  for (const query of ['silenceMs=1e12', 'silenceMs=x', 'status=200'])
    expect((await rig.fetch(`/gunwale/v1/edge?${query}`, { token: rig.operatorToken })).status).toBe(400);
});

test('a certificate that does not cover the domain is reported once', async () => {
  await useIngressDomain(`deep.${INGRESS_DOMAIN}`);
  await expectFailure(INGRESS, 'ingress certificate', /covers only one level/);
});
