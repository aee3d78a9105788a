/** Sends the same exchanges through an Ingress and through nginx, and compares what the pod and the visitor get. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { backend, createIngress, createPod, createService, createSlice, endpointOf } from '../support/ingress.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { SERVERS, startServing } from '../support/serving.ts';
import { DIFFERENCES, type Exchange, type Feature, GROUPS, PLAIN, SINGLES } from './nginx/cases.ts';
import { overHttp1, overHttp2, REWRITTEN, startNginx, startRawPod } from './nginx/peers.ts';

const SEED = Number(process.env.SEED ?? 1);
const COMBINATIONS = 150;

function combinations(): Feature[] {
  const random = seededRandom(SEED);
  const pick = (group: Feature[]) => group[Math.floor(random() * (group.length + 1))];
  return Array.from({ length: COMBINATIONS }, () => Object.assign({}, ...GROUPS.map(pick)));
}

const describeFeature = (feature: Feature): string =>
  JSON.stringify(feature, (_, value) => (value?.type === 'Buffer' ? `${value.data.length} bytes` : value))
    .replace(/(.)\1{20,}/g, '$1…')
    .slice(0, 400);

describe.each(SERVERS)('%s', (server) => {
  const resources = new AsyncDisposableStack();
  let pod: Awaited<ReturnType<typeof startRawPod>>;
  let [nginx, ingress, ca] = ['', '', ''];

  async function outcomeOf(send: typeof overHttp1, address: string, feature: Feature) {
    const exchange: Exchange = { ...PLAIN, ...feature };
    Object.assign(pod, { exchange, seen: [] });
    const response = await send(address, ca, exchange).catch((error) => ({ status: 0, body: String(error) }));
    return { ...response, seen: pod.seen };
  }

  beforeAll(async () => {
    const serving = await startServing(resources, server);
    const cluster = await serving.createCluster('shop', 'public');
    pod = await startRawPod(resources);
    [nginx, ca] = [await startNginx(resources, pod.port), serving.ca];
    await createPod(cluster, 'web', 'one');
    await createService(cluster, 'web');
    await createSlice(cluster, 'web', 'web', pod.port, [endpointOf('web')]);
    const rules = (path: string) => [
      {
        host: 'shop.example',
        http: { paths: [{ path, pathType: 'ImplementationSpecific', backend: backend('web') }] },
      },
    ];
    await createIngress(cluster, 'api', { rules: rules(REWRITTEN.path) }, { 'rewrite-target': REWRITTEN.target });
    [ingress] = await createIngress(cluster, 'web', { rules: rules('/') });
  });
  afterAll(() => resources.disposeAsync());

  test.each([
    ['HTTP/1.1', overHttp1],
    ['HTTP/2', overHttp2],
  ])(`passes what nginx passes, over %s with the seed ${SEED}`, async (_, send) => {
    for (const feature of [...GROUPS.flat(), ...SINGLES, ...combinations()]) {
      const expected = await outcomeOf(overHttp1, nginx, feature);
      expect([expected.status > 0, expected.seen.length], describeFeature(feature)).toEqual([true, 1]);
      expect(await outcomeOf(send, ingress, feature), describeFeature(feature)).toEqual(expected);
    }
  });

  test.each(DIFFERENCES)('differs because %s (%#)', async (_, feature, outcome) => {
    const own = await outcomeOf(overHttp1, ingress, feature);
    expect(`${own.status} ${own.body}\n${JSON.stringify(own)}`).toMatch(outcome);
    expect(own).not.toEqual(await outcomeOf(overHttp1, nginx, feature));
  });
});
