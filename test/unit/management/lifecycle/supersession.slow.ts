import { afterEach, expect, test, vi } from 'vitest';
import { conditionOf } from '../../../../src/apiserver/tenants/conditions.ts';
import { adminToken, CLUSTERS, Management, manifest, reconcileCluster } from './support.ts';

const settings = adminToken('t');
const NAMESPACES = '/clusters/a/api/v1/namespaces';

afterEach(() => {
  vi.restoreAllMocks();
});

const changeOf = (before: object, spec: object) => async (m: Management) => {
  await m.create('a', { settings });
  await m.update('a', before);
  await m.call('PATCH', `${CLUSTERS}/a`, { spec });
};

const WORK: Record<string, (m: Management) => Promise<unknown>> = {
  creation: (m) => m.call('POST', CLUSTERS, manifest('a', { settings })),
  clone: (m) => m.call('POST', CLUSTERS, manifest('a', { settings, from: 'source' })),
  resumption: changeOf({ suspended: true }, { suspended: false, limits: { watches: 50 } }),
  rollback: changeOf({ version: '1.37' }, { version: '1.36' }),
};

/** Starts a run that hangs before its nth write. Returns what lets it finish, or undefined if it needed fewer. */
async function hangAt({ deployment }: Management, write: number): Promise<(() => Promise<unknown>) | undefined> {
  const [reached, released] = [Promise.withResolvers<true>(), Promise.withResolvers<void>()];
  let left = write;
  deployment.storage.intercept = (_, method) => {
    if (method !== 'propose' || --left !== 0) return undefined;
    reached.resolve(true);
    return released.promise;
  };
  const run = reconcileCluster(deployment, 'a', {}).catch(() => undefined);
  const hangs = (await Promise.race([reached.promise, run])) === true;
  deployment.storage.intercept = undefined;
  return hangs ? () => Promise.all([released.resolve(), run]) : undefined;
}

async function atEachWrite(work: string, check: (m: Management, finish: () => Promise<unknown>) => Promise<void>) {
  vi.spyOn(console, 'error').mockReturnValue();
  const m = await Management.start();
  if (work === 'clone') await m.create('source');
  const before = await m.inventory();
  // Later writes of a rollback only remove more leftovers.
  for (let write = 1; write <= (work === 'rollback' ? 2 : Infinity); write++) {
    await WORK[work]!(m);
    const finish = await hangAt(m, write);
    if (finish === undefined) return expect(write).toBeGreaterThan(3);
    await check(m, finish);
    await m.change('DELETE', `${CLUSTERS}/a`);
    expect(await m.inventory()).toEqual(before);
  }
}

test.each(Object.keys(WORK))('a %s that continues after a suspension undoes nothing', (work) =>
  atEachWrite(work, async (m, finish) => {
    await m.update('a', { suspended: true });
    const { conditions } = (await m.get('a')).status;
    await finish();
    const cluster = await m.get('a');
    expect([conditionOf(cluster, 'Suspended')?.status, cluster.status.conditions]).toEqual(['True', conditions]);
    expect((await m.call('GET', NAMESPACES, undefined, 't')).status).toBe(503);
    await m.update('a', { suspended: false });
    expect((await m.call('GET', NAMESPACES, undefined, 't')).body.items).toHaveLength(4);
  }),
);

test.each(['creation', 'clone'])('a %s that continues after a deletion leaves the name to its successor', (work) =>
  atEachWrite(work, async (m, finish) => {
    await m.change('DELETE', `${CLUSTERS}/a`);
    await m.create('a');
    const state = async () => [await m.get('a'), (await m.deployment.find('a'))?.ref];
    const successor = await state();
    await finish();
    expect(await state()).toEqual(successor);
  }),
);
