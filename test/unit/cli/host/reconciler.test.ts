/** How a host stops nodes, with a runtime whose pods end when the test says so. */
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setImmediate as tick } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Assignment } from '../../../../src/apiserver/tenants/node-hosts.ts';
import { NodeHost, type NodeRun } from '../../../../src/cli/host/reconciler.ts';
import type { Client } from '../../../../src/cli/shared/client.ts';

const cluster = (name: string, fields: Partial<Assignment> = {}): Assignment => ({
  name,
  uid: name,
  version: '1.36',
  nodes: 1,
  ...fields,
});

/** `removal`: what the engine takes to remove volumes. */
function start(removal?: Promise<void>) {
  const [log, stop] = [[] as string[], new AbortController()];
  let clusters: Assignment[] = [];
  const transfer = async (method: string, _: string, { signal }: { signal: AbortSignal }) => {
    if (method === 'POST') return { body: Readable.from([JSON.stringify({ revision: 1, clusters })]) };
    if (!signal.aborted) await once(signal, 'abort');
    throw signal.reason;
  };
  const client = { transfer, withTimeout: () => client };
  async function run({ cluster, signal, hurry, isRemoved }: NodeRun) {
    log.push(`start ${cluster.name}`);
    await once(signal, 'abort');
    if (!isRemoved() && !hurry.aborted) await once(hurry, 'abort');
    log.push(`end ${cluster.name}`);
  }
  const host = new NodeHost({
    id: 'id',
    capacity: 4,
    system: () => client as unknown as Client,
    runtime: {
      run,
      async removeVolumes(kept) {
        log.push(`keep ${[...kept]}`);
        if (kept.size > 0) await removal;
      },
    },
    isFatal: () => true,
    inform() {},
    warn() {},
  });
  const ended = host.run(stop.signal);
  onTestFinished(() => {
    stop.abort();
    host.hurry();
    return ended;
  });
  const plan = async (...planned: Assignment[]): Promise<string[]> => {
    clusters = planned;
    await host.nextSync();
    await host.nextSync();
    return log.splice(0).filter((line) => line !== 'keep ');
  };
  return { host, plan, log, stop };
}

test('a node that is stopping holds up only its own successor', async () => {
  const { host, plan } = start();
  await plan(cluster('a'));
  const changed = [cluster('a', { settingsDigest: 'other' }), cluster('b')];
  expect((await plan(...changed)).sort()).toEqual(['keep a,b', 'start b']);
  host.hurry();
  expect(await plan(...changed)).toEqual(['end a', 'start a']);
});

test("a deleted cluster's volumes go when its nodes have ended", async () => {
  const { plan } = start();
  await plan(cluster('a'), cluster('b'));
  expect(await plan(cluster('b'))).toEqual(['end a', 'keep b']);
});

test('a stop reaches the nodes while the host waits for its engine', async () => {
  const removal = Promise.withResolvers<void>();
  const { host, plan, log, stop } = start(removal.promise);
  onTestFinished(() => removal.resolve());
  void plan(cluster('a'));
  await expect.poll(() => log).toContain('keep a');
  stop.abort();
  host.hurry();
  await tick();
  expect(log).toContain('end a');
});
