/** Replica 1 leads. A region has the number of its replica. */
import { describe, expect, it } from 'vitest';
import { LayoutStore } from '../../../../src/keyspace/admin/layout-store.ts';
import { ShardMembers } from '../../../../src/keyspace/admin/members.ts';
import { Client } from '../../../../src/keyspace/client/client.ts';
import { routeTo } from '../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { run, sleep } from './support/objects.ts';
import { Regions } from './support/regions.ts';
import { useFakeWorld } from './support/repaired-shard.ts';
import { at } from './support/tenant-shard.ts';

useFakeWorld();

const CORE = '/api/v1/namespaces/default';
const [MAPS, PODS, SERVICES] = [`${CORE}/configmaps`, `${CORE}/pods`, `${CORE}/services`];
const NAMESPACE = '/api/v1/namespaces/default';
const CLASSES = '/apis/scheduling.k8s.io/v1/priorityclasses';
const ROLES = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles';
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const WIDGETS = '/apis/example.com/v1/widgets';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const APPLY = { 'content-type': 'application/apply-patch+yaml' };
const POD = { containers: [{ name: 'c', image: 'i' }] };
const named = (name: string, rest: object = {}) => ({ metadata: { name }, ...rest });
const labels = (labels: object) => ({ metadata: { labels } });

async function start(locations?: string) {
  const regions = await Regions.create(locations);
  const call = (region: number, ...request: Parameters<ReturnType<typeof appOf>['call']>) =>
    appOf(region).call(...request);
  const appOf = (region: number) => regions.apps.get(region)!;
  const ok: typeof call = async (...request) => {
    const response = await call(...request);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
    return response;
  };
  const trips = (...request: Parameters<typeof call>) => regions.roundTrips(() => ok(...request));
  await run(ok(1, 'POST', `${CORE}/serviceaccounts`, named('default')));
  for (const region of [1, 2, 3, 1, 2, 3, 1, 2, 3]) await run(ok(region, 'GET', MAPS));
  await run(sleep(500));
  return { regions, call, ok, trips };
}

const KINDS = [
  { path: MAPS, type: { apiVersion: 'v1', kind: 'ConfigMap' } },
  { path: ROLES, type: { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'Role' } },
  { path: PODS, type: { apiVersion: 'v1', kind: 'Pod', spec: POD } },
  { path: SERVICES, type: { apiVersion: 'v1', kind: 'Service', spec: { type: 'NodePort', ports: [{ port: 80 }] } } },
  {
    path: '/apis/apps/v1/namespaces/default/deployments',
    type: {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      spec: { selector: { matchLabels: { a: 'b' } }, template: { ...labels({ a: 'b' }), spec: POD } },
    },
  },
];

describe.each([
  { from: "the leader's region", next: () => 1 },
  { from: "a follower's region", next: () => 3 },
  { from: 'each region in turn', next: (turn: number) => 1 + (turn % 3) },
])('from $from', ({ next }) => {
  it('every verb takes one round trip', async () => {
    const { ok, trips } = await start();
    let turn = 0;
    for (const { path, type } of KINDS) {
      const by = (...request: [string, string, unknown?, Record<string, string>?]) => trips(next(turn++), ...request);
      const object = `${path}/a`;
      const apply = (name: string) =>
        by('PATCH', `${path}/${name}?fieldManager=test`, { ...type, metadata: { name, labels: { c: 'x' } } }, APPLY);
      const update = async () => {
        const { body } = await run(ok(1, 'GET', object));
        return by('PUT', object, { ...body, metadata: { ...body.metadata, labels: {} } });
      };
      const counts = {
        create: await by('POST', path, named('a', type)),
        get: await by('GET', object),
        list: await by('GET', path),
        patch: await by('PATCH', object, labels({ b: 'x' }), MERGE),
        update: await update(),
        applyNew: await apply('b'),
        apply: await apply('a'),
        applyUnchanged: await apply('a'),
        delete: await by('DELETE', object),
        discovery: await by('GET', '/apis'),
      };
      expect(counts, type.kind).toEqual(Object.fromEntries(Object.keys(counts).map((verb) => [verb, 1])));
    }
  });

  it('so does the start of a watch', async () => {
    const { regions, ok } = await start();
    const spec = {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
    };
    await run(ok(1, 'POST', DEFINITIONS, named('widgets.example.com', { spec })));
    for (const [turn, path] of [MAPS, WIDGETS, `${WIDGETS}?resourceVersion=1`].entries()) {
      await run(ok(next(turn), 'GET', WIDGETS));
      const url = new URL(path, 'https://test');
      url.searchParams.set('watch', '1');
      const watch = async () => expect((await regions.apps.get(next(turn))!.fetch(new Request(url))).status).toBe(200);
      expect(await regions.roundTrips(watch), path).toBe(1);
    }
  });
});

it('a Service takes its Endpoints with it in that round trip', async () => {
  const { call, ok, trips } = await start();
  await run(ok(1, 'POST', SERVICES, named('a', { spec: { ports: [{ port: 80 }] } })));
  await run(ok(1, 'POST', `${CORE}/endpoints`, named('a')));
  expect(await trips(3, 'DELETE', `${SERVICES}/a`)).toBe(1);
  expect((await run(call(1, 'GET', `${CORE}/endpoints/a`))).status).toBe(404);
});

it('a group that has fallen silent needs no further one', async () => {
  const { trips } = await start();
  await run(sleep(5_000));
  expect(await trips(3, 'GET', MAPS)).toBe(1);
  await run(sleep(5_000));
  expect(await trips(3, 'POST', PODS, named('a', { spec: POD }))).toBe(1);
});

it("a read at the leader does not wait for another's round", async () => {
  const { regions, ok } = await start();
  const second = async () => {
    void ok(1, 'GET', MAPS);
    await sleep(10);
    await ok(1, 'GET', PODS);
  };
  expect(await regions.roundTrips(second)).toBe(1);
});

it("many reads at a follower keep the leader's connections open", async () => {
  const { regions, ok } = await start();
  const isQuiescent = async () => {
    const response = await regions.objects.get(1)!.replica.call('status', new Uint8Array());
    return JSON.parse(new TextDecoder().decode(response.subarray(2))).quiescent;
  };
  await run(ok(1, 'POST', MAPS, { metadata: { name: 'a' } }).then(() => sleep(4_000)));
  const states = [];
  for (let i = 0; i < 40; i++) {
    await run(ok(3, 'GET', MAPS).then(() => sleep(20)));
    states.push(await isQuiescent());
  }
  expect([states[5], states[39]]).toEqual([true, false]);
});

it('a follower that has been replaced leads to its successor', async () => {
  const { regions, ok } = await start();
  const route = routeTo(regions.objects.env(), 'default', 'main', [1, 2, 3], { placement: at('wnam enam weur') });
  const members = new ShardMembers(route, RUNTIME, new LayoutStore(new Client(route, RUNTIME)));
  const { voters } = (await run(members.replace(3, Date.now() + 60_000))).members;
  regions.calls.length = 0;
  await run(ok(3, 'GET', MAPS).then(() => sleep(500)));
  expect(regions.calls).toContain(`peekget@${voters.at(-1)}`);
});

it('five replicas are served by the leader', async () => {
  const { regions, trips } = await start('wnam enam weur eeur apac');
  expect([await trips(3, 'POST', MAPS, named('a')), [...regions.calls]]).toEqual([2, ['propose@1']]);
  expect([await trips(3, 'GET', MAPS), regions.calls]).toEqual([2, ['list@1']]);
});

describe('with older code', () => {
  const unknown = (operation: string) => (/^(near|outcome|proposeif)/.test(operation) ? 'unknown' : operation);

  it('a follower is asked once', async () => {
    const { regions, trips } = await start();
    regions.rewrite = unknown;
    expect([await trips(3, 'GET', MAPS), [...regions.calls]]).toEqual([2, ['nearlist@3', 'list@1']]);
    expect([await trips(3, 'POST', MAPS, named('a')), regions.calls]).toEqual([2, ['propose@1']]);
  });

  it('a leader that cannot check reads serves them itself', async () => {
    const { regions, trips } = await start();
    regions.rewrite = (operation, to) => (to === 1 ? unknown(operation) : operation);
    await trips(3, 'POST', PODS, named('a', { spec: POD }));
    expect(regions.calls.filter((call) => call.endsWith('@1'))).toEqual([
      'proposeif@1',
      'get@1',
      'list@1',
      'propose@1',
    ]);
  });
});

describe('beside a follower that lags', () => {
  const privileged = { spec: { ...POD, hostNetwork: true } };
  const enforce = (level: string) => labels({ 'pod-security.kubernetes.io/enforce': level });

  it.each([
    ['create', PODS],
    ['dry run', `${PODS}?dryRun=All`],
  ])('a pod is refused by a new label of its namespace: %s', async (_, path) => {
    const { regions, call, ok } = await start();
    regions.lagging.add(3);
    await run(ok(1, 'PATCH', NAMESPACE, enforce('baseline'), MERGE));
    regions.calls.length = 0;
    expect((await run(call(3, 'POST', path, named('a', privileged)))).status).toBe(403);
    expect(regions.calls).toEqual(expect.arrayContaining(['nearget@3', 'proposeif@1']));
    expect((await run(ok(1, 'GET', PODS))).body.items).toEqual([]);
  });

  it('a pod is not refused by a label that is gone', async () => {
    const { regions, ok } = await start();
    await run(ok(3, 'PATCH', NAMESPACE, enforce('baseline'), MERGE));
    regions.lagging.add(3);
    await run(ok(1, 'PATCH', NAMESPACE, enforce('privileged'), MERGE));
    expect((await run(ok(3, 'POST', PODS, named('a', privileged)))).status).toBe(201);
  });

  it('a pod gets the new default priority', async () => {
    const { regions, ok } = await start();
    regions.lagging.add(3);
    await run(ok(1, 'POST', CLASSES, named('usual', { value: 7, globalDefault: true })));
    expect((await run(ok(3, 'POST', PODS, named('a', { spec: POD })))).body.spec.priority).toBe(7);
    expect(regions.calls).toContain('proposeif@1');
  });

  it('only the charge is repeated when the quota has changed', async () => {
    const { regions, ok } = await start();
    const [hard, quota] = [{ configmaps: '5' }, `${CORE}/resourcequotas`];
    await run(ok(3, 'POST', quota, named('a', { spec: { hard } })));
    await run(ok(3, 'PATCH', `${quota}/a/status`, { status: { hard, used: { configmaps: '0' } } }, MERGE));
    regions.lagging.add(3);
    await run(ok(1, 'POST', MAPS, named('first')));
    regions.calls.length = 0;
    await run(ok(3, 'POST', MAPS, named('second')));
    expect(regions.calls.filter((call) => call.endsWith('@1'))).toEqual(['propose@1', 'get@1', 'propose@1']);
    expect((await run(ok(1, 'GET', `${quota}/a`))).body.status.used).toEqual({ configmaps: '2' });
  });

  it('a patch builds on the latest object, and a read returns it', async () => {
    const { regions, ok } = await start();
    await run(ok(3, 'POST', MAPS, named('a')));
    regions.lagging.add(3);
    await run(ok(1, 'PATCH', `${MAPS}/a`, { data: { first: '' } }, MERGE));
    expect((await run(ok(3, 'PATCH', `${MAPS}/a`, { data: { second: '' } }, MERGE))).body.data).toEqual({
      first: '',
      second: '',
    });
    await run(ok(1, 'PATCH', `${MAPS}/a`, { data: { third: '' } }, MERGE));
    expect(Object.keys((await run(ok(3, 'GET', `${MAPS}/a`))).body.data)).toHaveLength(3);
  });
});

describe('right after a follower has acknowledged a write', () => {
  it('admission at the leader sees it', async () => {
    const { call, ok } = await start();
    const restrict = ok(3, 'PATCH', NAMESPACE, labels({ 'pod-security.kubernetes.io/enforce': 'restricted' }), MERGE);
    expect((await run(restrict.then(() => call(1, 'POST', PODS, named('a', { spec: POD }))))).status).toBe(403);
  });

  it("the leader's lists and passive reads see it", async () => {
    const { regions, ok } = await start();
    const { keyspace, passive } = regions.apps.get(1)!;
    const [prefix, consistency] = ['/registry/roles/default/', { type: 'leader' }] as const;
    const after = await run(keyspace.policyRevision());
    const read = () =>
      Promise.all([
        keyspace.list({ prefix, limit: 0, consistency }).then(({ records }) => records[0]?.key),
        passive.records.list({ prefix, limit: 0, consistency }).then(({ records }) => records[0]?.key),
        passive.records.get([`${prefix}a`], consistency).then(({ records }) => records[0]?.key),
        passive.policy.policyChanges(after).then(({ changed }) => [...changed!.keys()][0]),
      ]);
    expect(await run(ok(3, 'POST', ROLES, named('a')).then(read))).toEqual(Array(4).fill(`${prefix}a`));
  });
});
