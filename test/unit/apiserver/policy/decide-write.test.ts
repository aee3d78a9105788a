import { describe, expect, test } from 'vitest';
import { decideWrite, Retry } from '../../../../src/apiserver/policy/decide-write.ts';
import { RequestPolicy } from '../../../../src/apiserver/policy/guard.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { badRequest } from '../../../../src/machinery/status/status.ts';
import { usualChain } from '../../../support/authorizers.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';
import { byKey, role, store } from '../authz/support.ts';

const linearizable = { type: 'linearizable' } as const;
const part = ({ revision }: { revision: number }) => revision;
const same = (a: number, b: number) => a === b;

async function setUp() {
  const memory = memoryKeyspace();
  const policy = await RequestPolicy.open(crypto.randomUUID() as TenantUid, viewOf(memory), usualChain);
  let changes = 0;
  return {
    ctx: { warnings: ['before'], policy },
    read: () => policy.keyspace.get(['/registry/pods/web/a'], linearizable),
    change: () => store(memory, byKey(role('Role', 'web', `other-${++changes}`, []))),
  };
}

describe('a write that follows a part of the policy', () => {
  test('is retried when that part changes, without the warnings of the first attempt', async () => {
    const { ctx, read, change } = await setUp();
    let times = 0;
    const done = await decideWrite(ctx, async () => {
      const taken = ctx.policy.follow('part', part, same);
      ctx.warnings.push(`time ${++times}`);
      if (times === 1) await change();
      await read();
      return taken;
    });
    expect([done, times, ctx.warnings]).toEqual([ctx.policy.bundle.revision, 2, ['before', 'time 2']]);
  });

  test('stops following it once it has succeeded or failed', async () => {
    const { ctx, read, change } = await setUp();
    await decideWrite(ctx, async () => ctx.policy.follow('part', part, same));
    await change();
    await read();
    const refused = decideWrite(ctx, async () => {
      ctx.policy.follow('part', part, same);
      throw new Error('refused');
    });
    await expect(refused).rejects.toThrow('refused');
    await change();
    await read();
  });

  test('is retried as a whole when a nested write notices the change', async () => {
    const { ctx, read, change } = await setUp();
    const done: string[] = [];
    await decideWrite(ctx, async () => {
      ctx.policy.follow('outer', part, same);
      done.push('outer');
      await decideWrite(ctx, async () => {
        done.push('inner');
        if (done.length === 2) await change();
        await read();
      });
    });
    expect(done).toEqual(['outer', 'inner', 'outer', 'inner']);
  });
});

describe('the bounds', () => {
  test.each([
    ['nameTaken', 8],
    ['allocationLost', 50],
  ] as const)('%s ends with its own error after %i attempts, which share one admission', async (reason, bound) => {
    const { ctx } = await setUp();
    const kept: boolean[] = [];
    const failing = decideWrite(ctx, async (keepsAdmission) => {
      if (kept.push(keepsAdmission) > 100) throw new Error('no bound');
      if (!keepsAdmission) ctx.warnings.push('from admission');
      throw new Retry(reason, () => new Error(`${reason} for good`));
    });
    await expect(failing).rejects.toThrow(`${reason} for good`);
    expect(kept).toEqual([false, ...Array(bound - 1).fill(true)]);
    expect(ctx.warnings).toEqual(['before', 'from admission']);
  });

  test('a policy that keeps changing gets 429 after 60 attempts', async () => {
    const { ctx, read, change } = await setUp();
    let attempts = 0;
    const failing = decideWrite(ctx, async () => {
      if (++attempts > 100) throw new Error('no bound');
      ctx.policy.follow('part', part, same);
      await change();
      await read();
    });
    await expect(failing).rejects.toMatchObject({ status: { code: 429 } });
    expect(attempts).toBe(60);
  });
});

test('an attempt that keeps its admission is admitted again if the policy has changed since', async () => {
  const { ctx, read, change } = await setUp();
  const kept: boolean[] = [];
  await decideWrite(ctx, async (keepsAdmission) => {
    kept.push(keepsAdmission);
    if (!keepsAdmission) ctx.policy.follow('part', part, same);
    if (kept.length === 1) throw new Retry('nameTaken', () => new Error());
    if (kept.length === 2) await change();
    await read();
  });
  expect(kept).toEqual([false, true, false]);
});

test('only a rejection is rechecked, and it stands unless the recheck asks for a retry', async () => {
  const { ctx } = await setUp();
  const retries = [new Retry('recordChanged', () => new Error())];
  let [attempts, rechecks] = [0, 0];
  const recheck = async () => retries[rechecks++];
  const rejected = decideWrite(ctx, () => Promise.reject(badRequest(`attempt ${++attempts}`)), { recheck });
  await expect(rejected).rejects.toThrow('attempt 2');
  await expect(decideWrite(ctx, () => Promise.reject(new Error('lost')), { recheck })).rejects.toThrow('lost');
  expect(rechecks).toBe(2);
});
