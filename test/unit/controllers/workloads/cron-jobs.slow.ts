import { beforeEach, describe, expect, test } from 'vitest';
import { formatIn, timetableOf, zoneNamed } from '../../../../src/controllers/workloads/batch/cron-times.ts';
import { parseSchedule } from '../../../../src/machinery/validation/batch/cron.ts';
import { NS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  activePods,
  crashAtEveryWrite,
  exit,
  failOnLoopErrors,
  JOBS,
  jobSpec,
  recordsListed,
  timeOut,
} from './batch-support.ts';
import { workloadCluster } from './support.ts';

const CRON_JOBS = '/apis/batch/v1/namespaces/default/cronjobs';
const CRON = `${CRON_JOBS}/tick`;
const MINUTE = 60_000;
const START = Date.UTC(2026, 10, 29, 12);
/** The Job of so many minutes after the start. */
const jobAt = (minutes: number) => `tick-${START / MINUTE + minutes}`;

failOnLoopErrors();

describe('schedules', () => {
  test.each([
    ['*/20 9-10 * * *', 'UTC', '2027-01-01T10:20:00Z', ['2027-01-01T10:40:00Z', '2027-01-02T09:00:00Z']],
    ['0 0 13 * fri', 'UTC', '2027-01-02T00:00:00Z', ['2027-01-08T00:00:00Z', '2027-01-13T00:00:00Z']],
    ['0 0 */10 * fri', 'UTC', '2027-01-02T00:00:00Z', ['2027-01-08T00:00:00Z', '2027-01-11T00:00:00Z']],
    ['0 0 ? * FRI', 'UTC', '2027-01-02T00:00:00Z', ['2027-01-08T00:00:00Z', '2027-01-15T00:00:00Z']],
    ['0 0 29 feb *', 'UTC', '2027-01-01T00:00:00Z', ['2028-02-29T00:00:00Z', '2032-02-29T00:00:00Z']],
    ['@weekly', 'Asia/Kathmandu', '2027-01-01T00:00:00Z', ['2027-01-03T00:00:00+05:45']],
    ['@every 1h30m', 'UTC', '2027-01-01T00:00:07Z', ['2027-01-01T01:30:07Z', '2027-01-01T03:00:07Z']],
    ['30 2 * * *', 'America/New_York', '2027-03-13T12:00:00Z', ['2027-03-15T02:30:00-04:00']],
    [
      '30 1 * * *',
      'America/New_York',
      '2027-11-06T12:00:00Z',
      ['2027-11-07T01:30:00-04:00', '2027-11-07T01:30:00-05:00'],
    ],
  ])('%s in %s after %s', (schedule, name, from, expected) => {
    const zone = zoneNamed(name);
    let time = Date.parse(from);
    for (const next of expected) {
      time = timetableOf(parseSchedule(schedule), zone, time, 0, time).next;
      expect(formatIn(zone, time)).toBe(next);
    }
  });
});

describe('the controller', () => {
  let cluster: Cluster;
  beforeEach(async () => {
    cluster = await workloadCluster();
  });

  const submit = (spec: object) =>
    cluster.api.create(CRON_JOBS, {
      kind: 'CronJob',
      metadata: { name: 'tick' },
      spec: {
        schedule: '* * * * *',
        jobTemplate: { metadata: { labels: { a: 'b' } }, spec: jobSpec({ backoffLimit: 0 }) },
        ...spec,
      },
    });
  const create = (spec: object = {}) => submit(spec).then(() => cluster.settle());
  const edit = (spec: object) => cluster.api.mergePatch(CRON, { spec: { ...spec } }).then(() => cluster.settle());
  const status = async () => (await cluster.find(CRON)).status;
  const exitAll = async (code = 0) => {
    for (const pod of await activePods(cluster)) await exit(cluster, pod.metadata.name, code);
  };
  const finish = (code = 0) => exitAll(code).then(() => cluster.settle());

  test('starts a Job at its local time, and waits on one alarm', async () => {
    await create({ schedule: '5 21 * * *', timeZone: 'Asia/Tokyo' });
    await cluster.pass(MINUTE);
    expect([cluster.alarm, (await cluster.work()).length]).toEqual([START + 5 * MINUTE, 1]);
    cluster.evict();
    await cluster.ring();
    const { metadata } = await cluster.find(`${JOBS}/${jobAt(5)}`);
    expect(metadata).toMatchObject({
      labels: { a: 'b' },
      annotations: { 'batch.kubernetes.io/cronjob-scheduled-timestamp': '2026-11-29T21:05:00+09:00' },
      ownerReferences: [{ kind: 'CronJob', name: 'tick', controller: true }],
    });
    const lastScheduleTime = '2026-11-29T12:05:00Z';
    expect(await status()).toMatchObject({
      lastScheduleTime,
      active: [{ kind: 'Job', name: jobAt(5), uid: metadata.uid }],
    });
    await cluster.pass(MINUTE);
    await finish();
    expect(await status()).toEqual({ lastScheduleTime, lastSuccessfulTime: '2026-11-29T12:06:00Z' });
    expect(await cluster.events()).toEqual(
      expect.arrayContaining([
        `SuccessfulCreate: Created job ${jobAt(5)}`,
        `SawCompletedJob: Saw completed job: ${jobAt(5)}, condition: Complete`,
      ]),
    );
    await cluster.api.delete(CRON, {});
    await cluster.idle();
    expect(await cluster.names(JOBS)).toEqual([]);
  });

  test.each([
    ['Allow', [1, 2, 3]],
    ['Forbid', [1]],
    ['Replace', [3]],
  ])('concurrencyPolicy %s', async (concurrencyPolicy, minutes) => {
    await create({ concurrencyPolicy });
    await cluster.pass(3 * MINUTE);
    expect(await cluster.names(JOBS)).toEqual(minutes.map(jobAt));
    expect([(await status()).active.length, (await activePods(cluster)).length]).toEqual([
      minutes.length,
      minutes.length,
    ]);
  });

  test('a forbidden run starts once the active Job is gone', async () => {
    await create({ concurrencyPolicy: 'Forbid' });
    await cluster.pass(3.5 * MINUTE);
    await cluster.api.delete(`${JOBS}/${jobAt(1)}`, { propagationPolicy: 'Background' });
    await cluster.settle();
    expect(await cluster.names(JOBS)).toEqual([jobAt(3)]);
    expect(await cluster.events()).toContain(`MissingJob: Active job went missing: ${jobAt(1)}`);
  });

  test.each([
    [undefined, [200], true],
    [31, [200], false],
    [30, [], false],
  ])('after a suspension, a starting deadline of %s s starts %j', async (startingDeadlineSeconds, minutes, warns) => {
    await create({ suspend: true, startingDeadlineSeconds });
    await cluster.idle(200.5 * MINUTE);
    await edit({ suspend: false });
    expect(await cluster.names(JOBS)).toEqual(minutes.map(jobAt));
    expect((await cluster.events()).join().includes('TooManyMissedTimes')).toBe(warns);
  });

  test('keeps the newest successes and failures', async () => {
    await create({ successfulJobsHistoryLimit: 2 });
    for (const code of [0, 1, 0, 1, 0]) {
      await cluster.pass(MINUTE);
      await finish(code);
    }
    expect(await cluster.names(JOBS)).toEqual([3, 4, 5].map(jobAt));
  });

  test('a Job made by hand is not active, and is part of the history', async () => {
    const { metadata } = await submit({ schedule: '@yearly', successfulJobsHistoryLimit: 0 });
    const ownerReferences = [
      { apiVersion: 'batch/v1', kind: 'CronJob', name: 'tick', uid: metadata.uid, controller: true },
    ];
    await cluster.api.create(JOBS, { kind: 'Job', metadata: { name: 'now', ownerReferences }, spec: jobSpec() });
    await cluster.settle();
    expect(await cluster.events()).toContain(
      'UnexpectedJob: Saw a job that the controller did not create or forgot: now',
    );
    expect(await status()).toEqual({});
    await finish();
    expect([await status(), await cluster.names(JOBS)]).toEqual([{ lastSuccessfulTime: '2026-11-29T12:00:00Z' }, []]);
  });

  test('a date that never comes is reported, and costs no alarm', async () => {
    await create({ schedule: '0 0 30 2 *', timeZone: 'Europe/Berlin' });
    await cluster.idle();
    expect((await cluster.events()).join()).toMatch(/^InvalidSchedule/);
  });

  test('a rejected Job is reported, and tried again', async () => {
    const spec = { hard: { 'count/jobs.batch': '0' } };
    await cluster.api.create(`${NS}/resourcequotas`, { kind: 'ResourceQuota', metadata: { name: 'q' }, spec });
    await create();
    await cluster.pass(MINUTE);
    expect((await cluster.events()).join()).toMatch(/^FailedCreate: Error creating job: .*exceeded quota/);
    await cluster.api.delete(`${NS}/resourcequotas/q`, {});
    await cluster.pass(5000);
    expect(await cluster.names(JOBS)).toEqual([jobAt(1)]);
  });

  test('a disabled API ends the work', async () => {
    await create();
    await cluster.restart({ runtimeConfig: { 'batch/v1': false } });
    await cluster.idle(2 * MINUTE);
  });

  test('a Job that finishes before the status shows it is not deleted, or run again', async () => {
    await create({ jobTemplate: { spec: jobSpec({ ttlSecondsAfterFinished: 0 }) }, successfulJobsHistoryLimit: 0 });
    const { api } = cluster.connection;
    cluster.connection.api = async (request) =>
      request.url.endsWith('/tick/status') ? new Response('', { status: 409 }) : api(request);
    await cluster.pass(MINUTE);
    await finish();
    await cluster.pass(5000);
    expect([await cluster.names(JOBS), await activePods(cluster)]).toEqual([[jobAt(1)], []]);
    cluster.connection.api = api;
    await cluster.pass(20_000);
    expect([await cluster.names(JOBS), (await status()).lastScheduleTime]).toEqual([[], '2026-11-29T12:01:00Z']);
  });

  test('an expired Job goes as soon as the status shows its run', async () => {
    await create({ schedule: '1 12 * * *', jobTemplate: { spec: jobSpec({ ttlSecondsAfterFinished: 0 }) } });
    cluster.intercept = ({ path }) => (path.endsWith('/tick/status') ? 'protected' : undefined);
    await cluster.pass(MINUTE);
    await finish();
    await cluster.pass(60 * MINUTE);
    expect(await cluster.names(JOBS)).toEqual([jobAt(1)]);
    await cluster.api.mergePatch(`${CRON}/status`, { status: { lastScheduleTime: '2026-11-29T12:01:00Z' } });
    expect((await cluster.work()).filter((row) => row.includes('ttl-after-finished'))).toHaveLength(2);
    await cluster.settle();
    expect(await cluster.names(JOBS)).toEqual([]);
  });

  test('while the status cannot be written, each time runs once and the history stays short', async () => {
    await create({ successfulJobsHistoryLimit: 0, concurrencyPolicy: 'Forbid' });
    cluster.intercept = ({ path }) => (path.endsWith('/tick/status') ? 'protected' : undefined);
    for (const minute of [1, 2, 3]) {
      await cluster.pass(MINUTE);
      expect(await activePods(cluster)).toHaveLength(1);
      await finish();
      expect([await cluster.names(JOBS), await activePods(cluster)]).toEqual([[jobAt(minute)], []]);
    }
  });

  test('a Job that cannot be deleted keeps no other in the history', async () => {
    await create({ successfulJobsHistoryLimit: 1 });
    cluster.intercept = ({ method, path }) => (method === 'DELETE' && path.endsWith(jobAt(1)) ? 'no' : undefined);
    await cluster.pass(3 * MINUTE);
    await finish();
    expect(await cluster.names(JOBS)).toEqual([1, 3].map(jobAt));
  });

  test('each time runs once if every write takes effect and times out', async () => {
    await create({ concurrencyPolicy: 'Forbid' });
    timeOut(cluster, ({ url }) => !url.includes('/events'));
    await cluster.pass(2.5 * MINUTE);
    expect([await cluster.names(JOBS), (await status()).active.length]).toEqual([[jobAt(1)], 1]);
  });

  test.each([
    ['fail', () => 'the webhook is down'],
    ['hang', () => new Promise(() => undefined)],
  ])('events that %s stop no run', async (_, verdict) => {
    await create();
    cluster.intercept = ({ path }) => (path.includes('/events') ? verdict() : undefined);
    // A pass waits briefly for its events, by the cluster's clock.
    const whileTimePasses = async (action: Promise<unknown>) => {
      let isOver = false;
      void action.then(() => (isOver = true));
      while (!isOver) await new Promise((resolve) => setTimeout(resolve, 20)).then(() => cluster.pass(100));
    };
    for (let run = 0; run < 2; run++) {
      await whileTimePasses(cluster.ring());
      await whileTimePasses(finish());
      await whileTimePasses(cluster.pass(5_000));
    }
    expect(await cluster.names(JOBS)).toEqual([1, 2].map(jobAt));
    expect((await status()).lastSuccessfulTime).toMatch(/^2026-11-29T12:02/);
  });

  test('a step lists no more records beside 30 finished Jobs than beside 3', async () => {
    const { metadata } = await submit({ schedule: '@yearly', successfulJobsHistoryLimit: 100 });
    const ownerReferences = [
      { apiVersion: 'batch/v1', kind: 'CronJob', name: 'tick', uid: metadata.uid, controller: true },
    ];
    const job = { metadata: { generateName: 'j', ownerReferences }, spec: jobSpec({ completions: 0 }) };
    const listed: number[] = [];
    for (const count of [3, 27]) {
      for (let i = 0; i < count; i++) await cluster.api.create(JOBS, job);
      await cluster.settle();
      listed.push(await recordsListed(cluster, () => cluster.api.create(JOBS, job).then(() => cluster.settle())));
    }
    expect(listed[1]).toBeLessThanOrEqual(1.5 * listed[0]!);
  });

  describe.each([[{ schedule: '0 15 * * *' }], [{ timeZone: 'America/Sao_Paulo' }]])(
    'moved by %j to three hours ago',
    (change) => {
      const HOUR = 60 * MINUTE;
      beforeEach(async () => {
        await create({ schedule: '0 12 * * *' });
        await cluster.pass(24 * HOUR);
        await finish();
        await cluster.pass(6 * HOUR);
        await edit(change);
        cluster.evict();
      });
      const runs = async () => (await cluster.names(JOBS)).map((name) => (Number(name.slice(5)) - START / MINUTE) / 60);

      test('starts nothing until the old time, and then catches up', async () => {
        await cluster.pass(18 * HOUR - 1);
        expect(await runs()).toEqual([24]);
        await cluster.pass(1);
        expect(await runs()).toEqual([24, 27]);
        await cluster.pass(3 * HOUR);
        expect([await runs(), cluster.notes, (await cluster.work()).length]).toEqual([[24, 27, 51], [], 1]);
      });

      test('catches up at any other change, and leaves nothing behind', async () => {
        await edit({ failedJobsHistoryLimit: 2 });
        expect(await runs()).toEqual([24, 27]);
        await cluster.api.delete(CRON, {});
        await cluster.idle(1000);
        expect(cluster.notes).toEqual([]);
      });
    },
  );

  test('a new schedule that fires before the old one is followed', async () => {
    await create({ schedule: '@yearly' });
    await cluster.pass(10.5 * MINUTE);
    await edit({ schedule: '* * * * *' });
    expect(await cluster.names(JOBS)).toEqual([]);
    cluster.evict();
    await cluster.pass(2 * MINUTE);
    expect(await cluster.names(JOBS)).toEqual([11, 12].map(jobAt));
  });

  test('after a crash at any write, each time has run once', async () => {
    const writes = await crashAtEveryWrite(cluster, async (settle) => {
      await submit({ concurrencyPolicy: 'Replace', successfulJobsHistoryLimit: 0 });
      const seen = new Set<string>();
      for (let run = 0; run < 2; run++) {
        await settle();
        await cluster.pass(MINUTE);
        await settle();
        for (const pod of await activePods(cluster)) seen.add(pod.metadata.uid);
        expect((await status()).active).toHaveLength(1);
      }
      await exitAll();
      await settle();
      expect([seen.size, await cluster.names(JOBS), (await status()).active]).toEqual([2, [], undefined]);
      await cluster.api.delete(CRON, {});
      await settle();
      await cluster.idle(1000);
    });
    expect(writes).toBeGreaterThan(15);
  }, 60_000);
});
