/** The real Flagger releases podinfo three times, while a client keeps sending requests. */
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import type { Visitor } from '../support/ingress.ts';
import { BUSYBOX_ARCHIVE } from './node-image.ts';
import { conditionsOf, HONORED, install, routeOf, SERVED, startWith, urlOf } from './routes/support.ts';
import { apply, cleanEngine, podOf, serviceOf, untilReady } from './support.ts';

const SAMPLE = 1_000;
const CLIENTS = 4;
/** The manual promises that a change takes effect within two seconds. */
const EFFECT_MS = 2_000;

/** Approves one call of the webhook NAME for each `touch /tmp/NAME`, so that Flagger waits at every step. */
const GATE = `mkdir /tmp/cgi-bin; cat >/tmp/cgi-bin/gate <<'END'
#!/bin/sh
rm /tmp/$QUERY_STRING 2>/dev/null && status='200 OK' || status='403 Forbidden'
head -c $CONTENT_LENGTH >/dev/null
printf 'Status: %s\\r\\n\\r\\n' "$status"
END
chmod +x /tmp/cgi-bin/gate; exec httpd -f -p 80 -h /tmp`;

const HOOKS = ['confirm-traffic-increase', 'confirm-promotion', 'rollback'] as const;

const canaryWith = (strategy: object): object => ({
  apiVersion: 'flagger.app/v1beta1',
  kind: 'Canary',
  metadata: { name: 'podinfo' },
  spec: {
    targetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'podinfo' },
    service: { port: 9898, hosts: ['podinfo.example.com'], gatewayRefs: [{ name: 'gunwale' }], timeout: '30s' },
    analysis: {
      interval: '10s',
      threshold: 1,
      webhooks: HOOKS.map((type) => ({ name: type, type, url: `http://gate/cgi-bin/gate?${type}` })),
      ...strategy,
    },
  },
});

interface Answer {
  /** Like `canary two`, or the whole of a failure. */
  from: string;
  cookies: string[];
}

async function ask(visitor: Visitor, url: string, headers = {}): Promise<Answer> {
  const response = await visitor.visit(url, { headers });
  if (response.status !== 200) return { from: `failed: ${response.status} ${response.text}`, cookies: [] };
  const { hostname, message } = response.json();
  const from = `${hostname.startsWith('podinfo-primary-') ? 'primary' : 'canary'} ${message}`;
  return { from, cookies: response.headers['set-cookie'] ?? [] };
}

function countsOf(answers: readonly Answer[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { from } of answers) counts[from] = (counts[from] ?? 0) + 1;
  return counts;
}

/** Returns the function that stops it. */
function keepAsking(next: () => Promise<Answer>): () => Promise<Answer[]> {
  const answers: Answer[] = [];
  let stopped = false;
  const client = async () => {
    for (; !stopped; await sleep(50))
      answers.push(await next().catch((error) => ({ from: `failed: ${error}`, cookies: [] })));
  };
  const clients = Promise.all(Array.from({ length: CLIENTS }, client));
  const stop = () => {
    stopped = true;
    return clients.then(() => answers);
  };
  onTestFinished(async () => void (await stop()));
  return stop;
}

/** Within five standard deviations, which a fair choice misses in one of two million runs. */
function expectShare(answers: readonly Answer[], primary: string, canary: string, percent: number): void {
  const counts = countsOf(answers);
  expect.soft(Object.keys(counts).sort()).toEqual([canary, primary]);
  const expected = (answers.length * percent) / 100;
  expect.soft(Math.abs(counts[canary]! - expected)).toBeLessThan(5 * Math.sqrt(expected * (1 - percent / 100)));
}

beforeEach(cleanEngine);

test('Flagger promotes a canary, rolls one back and switches from blue to green, and no request fails', async () => {
  const { place, visitor } = await startWith('public', 'podinfo', 'flagger');
  const release = (message: string) => place.run(`kubectl set env deployment/podinfo PODINFO_UI_MESSAGE=${message}`);
  const approve = (hook: (typeof HOOKS)[number]) => place.run(`kubectl exec gate -- touch /tmp/${hook}`);
  const untilPhase = (phase: string) =>
    expect.poll(() => place.run("kubectl get canary podinfo -o 'jsonpath={.status.phase}'")).toBe(phase);
  /** Flagger goes on only when `Accepted` is true of the generation that it wrote. */
  async function untilWeights(primary: number, canary: number, conditions = HONORED): Promise<void> {
    const state = async () => {
      const route = await routeOf(place, 'podinfo');
      return [route.spec.rules.at(-1)!.backendRefs.map(({ weight }) => weight), conditionsOf(route)];
    };
    await expect.poll(state).toEqual([[primary, canary], conditions]);
    await sleep(EFFECT_MS);
  }

  // podinfo's chart lets a rollout take one pod away, so a single replica would leave none.
  await place.run(`gunwale image load ${BUSYBOX_ARCHIVE}
    ${install('flagger', 'meshProvider=gatewayapi:v1', 'metricsServer=http://127.0.0.1:9090')}
    ${install('podinfo', 'service.enabled=false', 'replicaCount=2', 'ui.message=one')}
    ${apply(podOf('gate', GATE), serviceOf('gate'))} ${untilReady('gate')}`);
  await place.run(apply(canaryWith({ stepWeights: [20, 50], sessionAffinity: { cookieName: 'canary' } })));
  await untilPhase('Initialized');
  await untilWeights(100, 0);
  const url = await urlOf(place, 'podinfo');
  expect
    .soft(await place.run('gunwale cluster check default'))
    .toBe(`HTTPRoute default/podinfo (podinfo.example.com): ${url}\n`);
  const stop = keepAsking(() => ask(visitor, url));
  async function sample(size = SAMPLE, headers = {}): Promise<Answer[]> {
    const answers: Answer[] = [];
    while (answers.length < size) answers.push(await ask(visitor, url, headers));
    return answers;
  }

  // The canary's pods are ready, and have no weight yet.
  await release('two');
  await expect
    .poll(() =>
      place.run(`kubectl get endpointslices -l kubernetes.io/service-name=podinfo-canary \\
        -o 'jsonpath={.items[*].endpoints[*].conditions.ready}'`),
    )
    .toBe('true true');
  await untilWeights(100, 0);
  expect.soft(countsOf(await sample())).toEqual({ 'primary one': SAMPLE });

  await approve('confirm-traffic-increase');
  await untilWeights(80, 20);
  const answers = await sample();
  expectShare(answers, 'primary one', 'canary two', 20);
  // A filter of the canary's backend sets a cookie, and a rule with a pattern for it gives the primary no weight.
  expect.soft(answers.filter(({ from, cookies }) => cookies.length !== (from === 'canary two' ? 1 : 0))).toEqual([]);
  const session = answers.flatMap(({ cookies }) => cookies)[0]!.split(';')[0];
  const returning = { cookie: `theme=dark; ${session}` };
  expect.soft(countsOf(await sample(200, returning))).toEqual({ 'canary two': 200 });

  await approve('confirm-traffic-increase');
  await untilWeights(50, 50);
  expectShare(await sample(), 'primary one', 'canary two', 50);

  await approve('confirm-promotion');
  await approve('confirm-traffic-increase');
  await untilPhase('Succeeded');
  await untilWeights(100, 0);
  expect.soft(countsOf(await sample(200))).toEqual({ 'primary two': 200 });
  expect.soft(await ask(visitor, url, returning)).toEqual({ from: 'primary two', cookies: [`${session}; Max-Age=-1`] });

  // A rollback takes the weight and the pods away in one moment.
  await release('three');
  await approve('confirm-traffic-increase');
  await untilWeights(80, 20);
  expectShare(await sample(), 'primary two', 'canary three', 20);
  await approve('rollback');
  await untilPhase('Failed');
  await untilWeights(100, 0);
  expect.soft(countsOf(await sample(200))).toEqual({ 'primary two': 200 });

  // The edge sends no copies. It says so, and the release goes on.
  await place.run(apply(canaryWith({ iterations: 1, mirror: true })));
  await release('four');
  await untilPhase('WaitingPromotion');
  await untilWeights(100, 0, SERVED);
  expect.soft((await routeOf(place, 'podinfo')).spec.rules).toMatchObject([{ filters: [{ type: 'RequestMirror' }] }]);
  expect.soft(countsOf(await sample(200))).toEqual({ 'primary two': 200 });
  expect.soft((await place.start('gunwale cluster check default').ended).stdout).toMatch(/mirror/i);
  await place.run(`kubectl patch canary podinfo --type=merge -p '{"spec":{"analysis":{"webhooks":[]}}}'`);
  await untilPhase('Succeeded');
  await untilWeights(100, 0);
  expect.soft(countsOf(await sample(200))).toEqual({ 'primary four': 200 });

  const sources = Object.keys(countsOf(await stop())).sort();
  expect(sources).toEqual(['canary four', 'canary three', 'canary two', 'primary four', 'primary one', 'primary two']);
});
