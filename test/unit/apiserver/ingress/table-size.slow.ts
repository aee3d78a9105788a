/** Compares the estimate with the heap, for tables that fill the limits in different ways. */
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { kindsOf } from '../../../../src/apiserver/ingress/gateway/kinds.ts';
import { RecordReader } from '../../../../src/apiserver/ingress/route-records.ts';
import { readTable, type Table } from '../../../../src/apiserver/ingress/table.ts';
import { bytesOfTable } from '../../../../src/apiserver/ingress/table-size.ts';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { GATEWAY_GROUP } from '../../../../src/machinery/meta/gateway.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { isolateMemory } from '../../../../src/util/memory-budget.ts';
import { EXTENSION, on, RouteEdge, ruleOf, to } from '../../../support/http-routes.ts';
import { backend, nginxAnnotations } from '../../../support/ingress.ts';
import { rule, useHeldClock } from '../../../support/memory-edge.ts';
import { viewOf } from '../../../support/view.ts';

useHeldClock();
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const LOCKED = { 'auth-type': 'basic' };
const LONG = 'A'.repeat(100);

const ingress = (spec: object, annotations = {}) => ({
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { annotations: nginxAnnotations(annotations) },
  spec: { ingressClassName: 'gunwale', ...spec },
});
const route = (hostnames: string[], rules: object[], annotations = {}) => ({
  apiVersion: `${GATEWAY_GROUP}/v1`,
  kind: 'HTTPRoute',
  metadata: { annotations: nginxAnnotations(annotations) },
  spec: { parentRefs: [{ name: 'gunwale' }], hostnames, rules },
});
const headers = (count: number, value: string) => times(count, (i) => ({ name: `h${i}`, value }));
const refused = (matchOf: (id: string) => object) =>
  times(2, (i) => ({ filters: [EXTENSION], matches: times(60, (j) => matchOf(`${i}/${j}`)) }));

async function heap(): Promise<number> {
  await setImmediate();
  collect();
  collect();
  return process.memoryUsage().heapUsed;
}

test.each<[string, number, (i: number) => object]>([
  ['plain routes', 2_400, (i) => route([`h${i}.test`], [ruleOf(`/p${i}`)])],
  ['plain Ingresses', 2_400, (i) => ingress({ rules: [rule(`h${i}.test`, `/p${i}`)] })],
  ['protected Ingresses', 2_400, (i) => ingress({ rules: [rule(`h${i}.test`, `/v1.p${i}`)] }, LOCKED)],
  ['default backends', 4_000, () => ingress({ defaultBackend: backend('web') }, LOCKED)],
  [
    'long paths',
    50,
    (i) => ingress({ rules: [rule(`h${i}.test`, ...times(90, (j) => `/${j}${LONG}.${'b'.repeat(900)}`))] }, LOCKED),
  ],
  [
    'long annotations',
    150,
    (i) =>
      ingress(
        { defaultBackend: backend('web') },
        { 'upstream-hash-by': `€${i}${LONG.repeat(20)}`, 'x-forwarded-prefix': `/€${i}${LONG.repeat(20)}` },
      ),
  ],
  [
    'refused patterns',
    40,
    (i) =>
      route(
        [`h${i}.test`],
        refused((id) => on(`/${id}${LONG}.* RegularExpression`)),
        LOCKED,
      ),
  ],
  [
    'refused rules on many hosts',
    2,
    (i) =>
      route(
        times(16, (j) => `h${i}-${j}.test`),
        refused((id) => on(`/${id}${LONG}`, { headers: headers(1, id) })),
        LOCKED,
      ),
  ],
  [
    'conditions',
    38,
    () =>
      route(
        [],
        times(2, () => ({ matches: times(64, (j) => ({ headers: headers(14, `${j}`) })) })),
      ),
  ],
  [
    'filters',
    200,
    () =>
      route(
        [],
        times(16, (j) => ({
          filters: [{ type: 'RequestHeaderModifier', requestHeaderModifier: { set: headers(16, `${j}`) } }],
        })),
      ),
  ],
  [
    'backends',
    60,
    (i) =>
      route(
        [],
        times(16, (j) => ({ backendRefs: times(16, (k) => to(`s${i}-${j}-${k}`)) })),
      ),
  ],
  [
    'empty rules',
    290,
    () =>
      route(
        [],
        times(16, () => ({})),
      ),
  ],
])(
  'a table of %s holds no more than its estimate, which fits the isolate',
  { timeout: 120_000 },
  async (_, count, make) => {
    const { app, config } = (await RouteEdge.start()).edge;
    const operations = times(count, (i) => {
      const object = make(i) as KubeObject;
      const { value, tag } = encodeStored(
        { ...object, metadata: { ...object.metadata, namespace: 'default', name: `n${i}` } },
        1,
      );
      const key = `/registry/${object.kind === 'Ingress' ? 'ingress' : `${GATEWAY_GROUP}/httproutes`}/default/n${i}`;
      return { type: 'put' as const, key, value, meta: { ...PLAIN_META, tag } };
    });
    await app.keyspace.propose({ conditions: [], operations });
    const kinds = kindsOf(await currentPolicy(config.tenant.uid as TenantUid, viewOf(app.keyspace)));
    const held: Table[] = [];
    const load = async (): Promise<number> => {
      const reader = new RecordReader(app.keyspace);
      held.push((await readTable(reader, config, kinds, 'default').finally(() => reader.release())).table);
      return bytesOfTable(held[0]!);
    };
    const [estimate, before] = [await load(), await heap()];
    held.length = 0;
    const real = before - (await heap());
    expect(real).toBeLessThan(estimate);
    expect(estimate).toBeLessThan(Math.min(2.5 * real, 0.75 * isolateMemory.limit));
  },
);
