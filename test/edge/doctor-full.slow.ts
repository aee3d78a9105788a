/** `gunwale doctor --full` on a healthy rig, and with each of its assumptions broken. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CLUSTERS_PATH, type ClusterObject } from '../../src/apiserver/tenants/cluster-resource.ts';
import type { Result } from '../../src/cli/doctor/result.ts';
import { FULL_CHECKS, QUICK_CHECKS } from '../../src/cli/doctor/selection.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { gunwale, type Running } from '../e2e/cli/run.ts';
import { openZone, type Zone } from '../support/cloudflare/zone.ts';
import { DEFAULT_RULES } from './rig/model.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { deleteCluster, systemOf } from './rig/support/tenants.ts';

const RULES = { ...DEFAULT_RULES, rtt: 20 };
let rig: Rig;
let zone: Zone;

function doctor(flags: string, file = rig.operatorKubeconfig): Running {
  const running = gunwale(['doctor', '--kubeconfig', file, ...flags.split(' ')], rig.data);
  onTestFinished(() => void running.child.kill('SIGKILL'));
  return running;
}

async function temporaryClusters(): Promise<ClusterObject[]> {
  const { items } = await systemOf(rig).json<{ items: ClusterObject[] }>(CLUSTERS_PATH);
  return items.filter(({ metadata }) => metadata.name.startsWith('gunwale-doctor-'));
}

function throughZone(token = rig.operatorToken): string {
  const file = join(rig.data, 'zone/kubeconfig');
  writeFileSync(file, kubeconfig(zone.url, zone.ca, { token }));
  return file;
}

/** Expects that only this check fails, and returns the output. */
async function expectFailure({ ended }: Running, name: string, detail: RegExp): Promise<string> {
  const { code, stdout, stderr } = await ended;
  const failures = stdout.split('\n').filter((line) => line.startsWith('failed'));
  expect(failures, stdout + stderr).toEqual([expect.stringMatching(`^failed +${name} +.*${detail.source}`)]);
  expect(code).toBe(1);
  return stdout;
}

describe('with a root key', () => {
  beforeAll(async () => {
    rig = await startRig({ isolates: 2, rtt: RULES.rtt, ingressDomain: 'ingress.localhost' });
    zone = await openZone(join(rig.data, 'zone'), () => rig);
  });

  afterAll(async () => {
    zone.close();
    await rig.stop();
  });

  afterEach(async () => {
    zone.rule = undefined;
    await rig.configure(RULES);
    expect(await temporaryClusters()).toEqual([]);
  });

  test('a healthy deployment passes every check, and the report holds no credential', async () => {
    const { code, stdout, stderr } = await doctor('--full --silence 2m --timeout 1m -o json').ended;
    const results = JSON.parse(stdout) as Result[];
    console.log(results.map(({ name, detail }) => `${name}: ${detail}`).join('\n'));
    expect(results.map(({ name }) => name)).toEqual([...QUICK_CHECKS, 'temporary cluster', ...FULL_CHECKS, 'cleanup']);
    expect(results.filter(({ status }) => status !== 'ok').map(({ name, status }) => [name, status])).toEqual([
      ['client certificates', 'skipped'],
      ['idle limit', 'skipped'],
    ]);
    expect(stdout + stderr).not.toMatch(/gunwale-(operator|user|admin)-|redacted|localhost|127\.0\.0\.1/);
    expect(code).toBe(0);
  }, 280_000);

  test('an idle timeout fails the silent watch', async () => {
    await rig.configure({ idleTimeoutMs: 6_000 });
    const running = doctor('--silence 10s --only watch,websocket-watch,alarm-delay,wake,silent-watch');
    await expectFailure(running, 'silent watch', /closed after .* of silence/);
  });

  test('a runtime that ends background work early fails the shared socket', async () => {
    const running = doctor('--only shared-socket');
    await rig.configure({ waitUntilMs: 4_000 });
    await expectFailure(running, 'shared socket', /event/);
  });

  test('WebSockets pass through the zone, unless one of its rules refuses them', async () => {
    const flags = '--only websocket-watch,tunnel-backpressure';
    const { code, stdout } = await doctor(flags, throughZone()).ended;
    expect([code, stdout.match(/^ok +(websocket watch|tunnel backpressure)/gm)?.length], stdout).toEqual([0, 2]);
    zone.rule = ({ headers }, response) => headers.upgrade && response.writeHead(403).end();
    await expectFailure(doctor(flags, throughZone()), 'websocket watch', /403/);
  });

  test('a zone without WebSockets fails the WebSocket watch', async () => {
    await rig.configure({ webSockets: false });
    const running = doctor('--silence 1s --only watch,websocket-watch,tunnel-backpressure,silent-watch');
    expect(await expectFailure(running, 'websocket watch', /turn on WebSockets/)).toMatch(/^skipped +tunnel/m);
  });

  test('an edge that buffers without a bound fails the backpressure check', async () => {
    await rig.configure({ socketWindowBytes: 1e12 });
    const running = doctor('--only websocket-watch,tunnel-backpressure');
    await expectFailure(running, 'tunnel backpressure', /WebSocket download: 128 MB were accepted/);
  });

  test('slow starts fail the wake check', async () => {
    const running = doctor('--only wake');
    await running.printed('temporary cluster');
    // After the last report of metrics, whose timeout would make the leader wake up to replace that object.
    await sleep(18_000);
    await rig.configure({ wakeMs: 16_000 });
    await running.printed('wake  ');
    await rig.configure({ wakeMs: 0 });
    await expectFailure(running, 'wake', /write/);
  });

  test.each([
    ['late', { lateMs: 9_000 }, 'websocket-watch,alarm-delay', /fired .* late/],
    ['lost', {}, 'control-loops,alarm-delay --timeout 10s', /had not fired/],
  ])('%s alarms fail the alarm check despite the timers that back them up', async (_, fault, only, detail) => {
    await rig.configure({ alarms: [{ to: '', ...fault }] });
    await expectFailure(doctor(`--only ${only}`), 'alarm delay', detail);
    await rig.configure({ alarms: [] });
    await rig.restart();
  });

  test('a verb that takes extra round trips fails their check', async () => {
    // Serves each PATCH only after other calls to the leader.
    zone.rule = (incoming) => {
      if (incoming.method !== 'PATCH') return;
      const pipe = incoming.pipe.bind(incoming);
      incoming.pipe = (outgoing) => {
        void (async () => {
          for (let call = 0; call < 30; call++) await rig.json('/api/v1/namespaces/default', { isolate: 1 });
          pipe(outgoing);
        })();
        return outgoing;
      };
    };
    const running = doctor('--only write-and-read,replica-locations,round-trips', throughZone());
    await expectFailure(running, 'round trips', /explain: patch \d+ \(\d+\)\. /);
  });

  test('round trips pass without latency and between far regions, and fail beyond what timeouts allow', async () => {
    for (const rtt of [0, 150]) {
      await rig.configure({ rtt });
      const { stdout } = await doctor('--only round-trips').ended;
      expect(stdout).toMatch(/^ok +round trips/m);
    }
    await rig.configure({ rtt: 20 });
    const running = doctor('--only websocket-watch,round-trips');
    await running.printed('temporary cluster');
    await rig.configure({ rtt: 1_200 });
    await running.printed('round trips  ');
    await rig.configure({ rtt: 20 });
    await expectFailure(running, 'round trips', /choose nearer locations/);
  });

  test('Ctrl-C removes the cluster', async () => {
    const running = doctor('--silence 1h --only wake,silent-watch');
    await running.printed('The silent watch takes');
    expect(await temporaryClusters()).toHaveLength(1);
    const { code, stdout } = await running.stop();
    expect(stdout).toMatch(/wake +interrupted\n.*interrupted\nok +cleanup .* is deleted\n$/);
    expect(code).toBe(1);
  });

  test('the cluster of a killed run has a TTL', async () => {
    const running = doctor('--only silent-watch');
    await running.printed('temporary cluster');
    running.child.kill('SIGKILL');
    await running.ended;
    const [left] = await temporaryClusters();
    expect(left).toMatchObject({ spec: { ttl: '2190s' }, status: { expiresAt: expect.any(String) } });
    await deleteCluster(rig, left!.metadata.name);
  });

  test('a cluster whose creation gets no response is removed', async () => {
    zone.rule = ({ method }, response) => {
      if (method === 'POST') response.writeHead = () => response.destroy();
    };
    const stdout = await expectFailure(doctor('--only wake', throughZone()), 'temporary cluster', /cannot be reached/);
    expect(stdout).toMatch(/^ok +cleanup .* is deleted/m);
  });

  test("without the operator's credentials it says which to pass", async () => {
    const running = doctor('--only readiness,wake', rig.kubeconfig);
    expect(await expectFailure(running, 'temporary cluster', /operator\.kubeconfig/)).toMatch(/^skipped +wake/m);
  });

  test('the report holds no secret that an error page repeats', async () => {
    const tokens = new Set<string>();
    zone.rule = ({ url, headers }, response) => {
      if (!url!.includes('/configmaps')) return false;
      const token = headers.authorization!.split(' ')[1]!;
      tokens.add(token);
      const page = `Blocked ${token.slice(-30)}, see https://me:hunter2@login.test/?state=s3ss10n ${token}`;
      return response.writeHead(502).end(page);
    };
    const { stdout } = await doctor('-o json --only watch,wake', throughZone()).ended;
    expect(tokens.size).toBe(2);
    expect(stdout.match(/Blocked \[redacted\]/g)).toHaveLength(2);
    for (const secret of ['hunter2', 's3ss10n', ...[...tokens].map((token) => token.slice(-12))])
      expect(stdout).not.toContain(secret);
  });

  test('a deferred code update fails the version check until it ends', async () => {
    await rig.json('/api/v1/namespaces');
    await rig.redeploy({ id: 'second', deferMs: 600_000 });
    const traffic = setInterval(() => void rig.json('/api/v1/namespaces').catch(() => undefined), 1_000);
    onTestFinished(() => clearInterval(traffic));
    await expectFailure(doctor('--timeout 10s'), 'code versions', /the Worker runs second, but replica 1 runs/);
    await rig.finishCodeUpdate();
    expect((await doctor('--only code-versions').ended).stdout).toMatch(/^ok +code versions .* 1, 2, 3 run second/);
  });
});

test('on a Worker without a root key it says how to get one', async () => {
  rig = await startRig({ legacyConfig: true });
  onTestFinished(() => rig.stop());
  const stdout = await expectFailure(doctor('--only wake', rig.kubeconfig), 'temporary cluster', /--enable-clusters/);
  expect(stdout).toMatch(/^ok +cleanup .*no cluster was created/m);
});
