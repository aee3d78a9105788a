/** A replica that is cut off while its group is idle is believed only for a while. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type TestContext, test } from 'vitest';
import type { Fault } from './rig/model.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, grant, named, statusOf } from './rig/support/api.ts';

const MAPS = `${CORE}/configmaps`;
/** The promised bound, which timers decide. */
const BOUND = { timeout: 60_000, interval: 1_000 };
const THIRD = 'default/main/3';
const CUT_OFF: Fault[] = [
  { kind: 'silent', from: THIRD },
  ...[1, 2].map((id): Fault => ({ kind: 'silent', from: `default/main/${id}`, to: THIRD })),
];

async function start({ onTestFinished }: TestContext): Promise<Rig> {
  const rig = await startRig({ rtt: 100, settings: { staticTokens: 't,ann,ann' } });
  onTestFinished(() => rig.stop());
  return rig;
}

/** Beside the third replica. Resolves once the group is idle. */
async function idleWatch(rig: Rig): Promise<{ text: string; hasEnded: boolean }> {
  const watch = { text: '', hasEnded: false };
  const { body } = await rig.fetch(`${MAPS}?watch=1`, { region: 'weur' });
  void (async () => {
    for await (const chunk of body!) watch.text += Buffer.from(chunk);
    watch.hasEnded = true;
  })().catch(() => undefined);
  await sleep(12_000);
  return watch;
}

async function writeBeside(rig: Rig, faults: Fault[]): Promise<number> {
  await rig.configure({ faults });
  await rig.json(MAPS, { body: named('missed'), region: 'wnam' });
  return Date.now();
}

test.concurrent('a watch continues on another replica', async (context) => {
  const rig = await start(context);
  const watch = await idleWatch(rig);
  context.expect((await rig.replicaStatus(3)).watchers).toBe(1);
  const writtenAt = await writeBeside(rig, CUT_OFF);
  await context.expect.poll(() => watch.text, BOUND).toContain('"missed"');
  console.log(`the event arrived after ${Date.now() - writtenAt} ms`);
  context.expect(watch.hasEnded).toBe(false);
});

test.concurrent('a watch ends if its whole region is cut off', async (context) => {
  const rig = await start(context);
  const watch = await idleWatch(rig);
  const writtenAt = await writeBeside(rig, [{ kind: 'silent', region: 'weur' }]);
  await context.expect.poll(() => watch.hasEnded, BOUND).toBe(true);
  console.log(`the watch ended after ${Date.now() - writtenAt} ms`);
});

test.concurrent('a revocation reaches reads at resourceVersion=0', async (context) => {
  const rig = await start(context);
  const revoke = await grant(rig, 'ann', 'cluster-admin');
  const read = () => statusOf(rig, `${CORE}/secrets?resourceVersion=0`, { token: 't', region: 'weur' });
  for (let i = 0; i < 10; i++) context.expect(await sleep(1_000).then(read)).toBe(200);
  await rig.configure({ faults: CUT_OFF });
  await revoke();
  await context.expect.poll(read, BOUND).toBe(403);
});

test('the check costs three passive reads in 20 s, and wakes no group', async (context) => {
  const rig = await start(context);
  await Promise.all([idleWatch(rig), rig.fetch(`${CORE}/secrets?watch=1`, { region: 'weur' })]);
  await sleep(8_000);
  await rig.resetCounts();
  const starts = await rig.startsOf(THIRD);
  await sleep(60_000);
  console.log(await rig.usage());
  const calls = await rig.trace({ to: /^default\/main/, kind: /^(rpc|call|upgrade|alarm)$/ });
  // The usage meter reads the replicas once more after the last write.
  const others = calls.filter(({ from }) => from !== 'default/telemetry');
  context.expect(others.map(({ operation }) => operation)).toEqual(Array(9).fill('peekget'));
  context.expect((await rig.startsOf(THIRD)) - starts, 'hibernations').toBeGreaterThanOrEqual(2);
});
