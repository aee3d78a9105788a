import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SeatLedger, shareOf } from '../../../../durable-objects/replica/driver/seat-ledger.ts';
import { Estimates } from '../../../../src/apiserver/flowcontrol/estimate.ts';
import { FlowControl, type Pass } from '../../../../src/apiserver/flowcontrol/index.ts';
import { RetryAfter } from '../../../../src/apiserver/flowcontrol/retry-after.ts';
import { FlowMetrics } from '../../../../src/apiserver/metrics/flow-metrics.ts';
import { FlowIndex, flowEntry } from '../../../../src/apiserver/policy/flow-schemas.ts';
import type { RequestInfo, TenantUid, UserInfo } from '../../../../src/machinery/api/identity.ts';
import type { SeatClaim } from '../../../../src/protocol/services/seats.ts';
import { renderFamilies } from '../../../support/metrics.ts';

const schema = (name: string, precedence: number, level: string, user: string) =>
  flowEntry({
    kind: 'FlowSchema',
    metadata: { name, uid: `uid-${name}` },
    spec: {
      matchingPrecedence: precedence,
      priorityLevelConfiguration: { name: level },
      distinguisherMethod: { type: 'ByUser' },
      rules: [
        {
          subjects: [{ kind: 'User', user: { name: user } }],
          resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], clusterScope: true, namespaces: ['*'] }],
        },
      ],
    },
  })!;
const level = (name: string, limitResponse: object) =>
  flowEntry({
    kind: 'PriorityLevelConfiguration',
    metadata: { name, uid: `uid-${name}` },
    spec: { type: 'Limited', limited: { nominalConcurrencyShares: 1, borrowingLimitPercent: 0, limitResponse } },
  } as never)!;

const QUEUE = { type: 'Queue', queuing: { queues: 4, handSize: 1, queueLengthLimit: 2 } };
const index = new FlowIndex([
  schema('narrow', 10, 'rejecting', 'ann'),
  schema('wide', 20, 'queuing', '*'),
  level('rejecting', { type: 'Reject' }),
  level('queuing', QUEUE),
]);
const tenant = 'flow' as TenantUid;
const userOf = (name: string): UserInfo => ({ name, groups: [], extra: {} });
const info = {
  ...{ isResourceRequest: true, verb: 'get', group: '', resource: 'pods', subresource: '' },
  ...{ namespace: 'a', name: 'p' },
} as RequestInfo;

const NO_QUERY = new URLSearchParams();
const done = (pass: Pass | number) => {
  if (typeof pass === 'number') throw new Error('the request was refused');
  pass.done();
};

/** Two levels of two seats each; `enter` says whether a request got in. */
function setUp() {
  const metrics = new FlowMetrics();
  const flows = new FlowControl(4, { now: () => 0, metrics });
  const enter = (name: string, signal = new AbortController().signal) => {
    const user = userOf(name);
    return flows.enter(tenant, index, index.classify(user, info)!, { user, info, query: NO_QUERY }, signal);
  };
  return { flows, enter, text: () => renderFamilies(metrics.families()) };
}

describe('priority levels', () => {
  it('tries schemas by precedence', () => {
    expect(index.classify(userOf('ann'), info)?.schema.name).toBe('narrow');
    expect(index.classify(userOf('bob'), info)).toMatchObject({ schema: { name: 'wide' }, flow: 'bob' });
    expect(index.classify(userOf('bob'), { ...info, isResourceRequest: false })).toBeUndefined();
  });

  it('refuses at once where the level does not queue, and only that level', async () => {
    const { enter } = setUp();
    const passes = [await enter('ann'), await enter('ann')];
    for (const pass of passes) expect(pass).toHaveProperty('done');
    expect(await enter('ann')).toBe(1);
    expect(await enter('bob')).toHaveProperty('done');
    done(passes[0]!);
    expect(await enter('ann')).toHaveProperty('done');
  });

  it('lets the next in when a seat is free, and refuses what finds no place to wait', async () => {
    const { enter } = setUp();
    const first = await enter('bob');
    await enter('bob');
    const waiting = [enter('bob'), enter('bob')];
    expect(await enter('bob')).toBe(1);
    done(first);
    expect(await waiting[0]).toHaveProperty('done');
  });

  it('forgets who goes away while waiting', async () => {
    const { flows, enter } = setUp();
    await enter('bob');
    await enter('bob');
    const client = new AbortController();
    const waiting = enter('bob', client.signal);
    client.abort();
    expect(await waiting).toBe(1);
    expect(flows.levels(tenant, index).level('queuing')).toMatchObject({ waiting: 0, counts: { cancelled: 1 } });
  });

  it('takes the seats back of who goes away while running, or as its turn comes', async () => {
    const { flows, enter } = setUp();
    const client = new AbortController();
    const level = () => flows.levels(tenant, index).level('queuing');
    const passes = [await enter('bob', client.signal), await enter('bob')];
    const waiting = enter('bob', client.signal);
    done(passes[1]!);
    expect(level()).toMatchObject({ waiting: 0, seatsInUse: 2 });
    client.abort();
    expect(level()).toMatchObject({ waiting: 0, seatsInUse: 0, counts: { cancelled: 0 } });
    for (const pass of [passes[0]!, await waiting]) done(pass);
    expect(level()).toMatchObject({ seatsInUse: 0 });
  });

  it('counts what became of the requests of each schema', async () => {
    const { enter, text } = setUp();
    const [first] = [await enter('bob'), await enter('bob')];
    const waiting = [enter('bob'), enter('bob')];
    await enter('bob');
    const labels = 'flow_schema="wide",priority_level="queuing"';
    const lines = () => text().split('\n');
    expect(lines()).toEqual(
      expect.arrayContaining([
        `apiserver_flowcontrol_current_executing_requests{${labels}} 2`,
        `apiserver_flowcontrol_current_inqueue_requests{${labels}} 2`,
        `apiserver_flowcontrol_rejected_requests_total{${labels},reason="queue-full"} 1`,
        'apiserver_flowcontrol_nominal_limit_seats{priority_level="queuing"} 2',
      ]),
    );
    done(first!);
    await waiting[0];
    expect(lines()).toEqual(
      expect.arrayContaining([
        `apiserver_flowcontrol_current_inqueue_requests{${labels}} 1`,
        `apiserver_flowcontrol_dispatched_requests_total{${labels}} 3`,
        `apiserver_flowcontrol_request_execution_seconds_count{${labels},type="regular"} 1`,
      ]),
    );
  });
});

describe('estimates of seats', () => {
  const list = { ...info, verb: 'list', name: '' };
  const seats = (estimates: Estimates, asked: RequestInfo, query = '') =>
    estimates.seats({ user: userOf('ann'), info: asked, query: new URLSearchParams(query) }, 50);

  it.each([0, 3])('are whole whatever limit is asked for, with %d objects', (objects) => {
    const estimates = new Estimates();
    estimates.listed(list, { objects, bytes: objects * 100_000 }, 0);
    for (const limit of ['-1', '0', 'x', '', '-Infinity', 'Infinity', '1e400', 'NaN', '0.5', '1']) {
      expect([limit, seats(estimates, list, `limit=${limit}`)]).toEqual([limit, expect.toSatisfy(Number.isInteger)]);
    }
  });

  it('gives a list a seat for each 100 kB that it reads, as far as the level allows', () => {
    const estimates = new Estimates();
    expect(seats(estimates, list)).toBe(1);
    estimates.listed(list, { objects: 500, bytes: 500_000 }, 500);
    expect(seats(estimates, list)).toBe(10);
    expect(seats(estimates, list, 'limit=250')).toBe(3);
    expect(seats(estimates, { ...list, namespace: 'b' })).toBe(1);
    estimates.listed(list, { objects: 500, bytes: 50_000_000 }, 0);
    expect(seats(estimates, list)).toBe(50);
  });

  it('gives a watch as many only where it begins with what is there', () => {
    const estimates = new Estimates();
    const watch = { ...list, verb: 'watch' };
    estimates.listed(list, { objects: 500, bytes: 500_000 }, 0);
    expect([watch, info].map((asked) => seats(estimates, asked))).toEqual([5, 1]);
    expect(seats(estimates, watch, 'resourceVersion=7')).toBe(1);
    expect(seats(estimates, watch, 'resourceVersion=7&sendInitialEvents=true')).toBe(5);
  });
});

describe('what refused clients are told to wait', () => {
  it('doubles while many are refused, and shrinks again', () => {
    const retry = new RetryAfter();
    const second = (now: number, times: number) => Array.from({ length: times }, () => retry.refused(now)).at(-1);
    expect([100, 101, 102, 103, 104].map((now) => second(now, 12))).toEqual([1, 2, 2, 4, 4]);
    expect([200, 210, 220, 230].map((now) => second(now, 1))).toEqual([3, 2, 1, 1]);
  });
});

describe('seats of isolates under load', () => {
  /** Isolates with four seats a level, and the ledger that they share. */
  function isolates(count: number) {
    let time = 0;
    const ledger = new SeatLedger(() => time);
    const flows = Array.from({ length: count }, (_, i) => {
      const claim = async (claims: readonly SeatClaim[]) => ledger.claim({ isolate: String(i), claims });
      return new FlowControl(20, { now: () => time, metrics: new FlowMetrics(), claim });
    });
    const enter = (isolate: number, name: string) => {
      const user = userOf(name);
      const asked = { user, info, query: NO_QUERY };
      return flows[isolate]!.enter(tenant, index, index.classify(user, info)!, asked, new AbortController().signal);
    };
    const later = (ms: number) => {
      time += ms;
    };
    const level = (isolate: number) => flows[isolate]!.levels(tenant, index).level('rejecting')!;
    return { enter, later, level };
  }

  it('are shared out so that together they take no more than there are', async () => {
    const { enter, later, level } = isolates(2);
    const running = [0, 1].map((): Pass[] => []);
    for (let round = 0; round < 200; round++) {
      later(20);
      for (const isolate of [0, 1]) {
        const pass = await enter(isolate, 'ann');
        if (typeof pass !== 'number') running[isolate]!.push(pass);
        if (running[isolate]!.length > 3 || round % 3 === 0) running[isolate]!.shift()?.done();
      }
    }
    expect(level(0).seats + level(1).seats).toBeLessThanOrEqual(10);
    expect(Math.min(level(0).seats, level(1).seats)).toBeGreaterThanOrEqual(4);
  });

  it('are all its own again once no other needs any', async () => {
    const { enter, later, level } = isolates(2);
    for (let i = 0; i < 5; i++) for (const isolate of [0, 1]) await enter(isolate, 'ann');
    later(300);
    for (const isolate of [0, 1, 0]) await enter(isolate, 'ann');
    expect(level(1).seats).toBeLessThan(10);
    later(2_000);
    await enter(1, 'ann');
    await Promise.resolve();
    expect(level(1).seats).toBe(10);
  });

  it('go to each as far as it needs them, and beyond that evenly', async () => {
    const parts = fc.tuple(fc.integer({ min: 1, max: 500 }), fc.array(fc.nat(600), { minLength: 1, maxLength: 8 }));
    await fc.assert(
      fc.property(parts, ([seats, wanted]) => {
        const granted = wanted.map((own, i) => shareOf(seats, own, wanted.toSpliced(i, 1)));
        expect(granted.reduce((a, b) => a + b)).toBeLessThanOrEqual(seats);
        const equal = Math.floor(seats / wanted.length);
        granted.forEach((own, i) => {
          expect(own).toBeGreaterThanOrEqual(Math.min(wanted[i]!, equal));
        });
      }),
    );
  });
});
