import type { Guard } from '../guards.ts';

const SLOW = 'test/unit/controllers/congestion.test.ts > while commits take 3 s';
const BINDS = `${SLOW} > the scheduler and its events have few writes in flight, and all pods are bound once it is over`;
const COLLECTS = `${SLOW} > the pods of lost nodes are collected a few at a time, and all once it is over`;
const LOOPS = 'durable-objects/control-loops/index.ts';

export const guards: Guard[] = [
  {
    guard: 'slow commits limit the controllers',
    file: LOOPS,
    find: 'this.#congestion.observe(',
    replace: '(',
    test: BINDS,
  },
  {
    guard: 'slow commits limit the items of a controller',
    file: LOOPS,
    find: 'this.#congestion.stepLimitOf(queue)',
    replace: 'Infinity',
    test: COLLECTS,
  },
  {
    guard: 'slow commits limit the writes of an item',
    file: 'src/controllers/runtime/write.ts',
    find: 'limit: () => cluster.connection.run.congestion.limit',
    replace: 'limit: () => Infinity',
    test: COLLECTS,
  },
  {
    guard: 'slow commits limit the bindings',
    file: 'src/controllers/workloads/scheduler/write-batch.ts',
    find: 'limit < Infinity &&',
    replace: 'false &&',
    test: BINDS,
  },
  {
    guard: 'a binding that hangs leaves the limit',
    file: 'src/controllers/workloads/scheduler/write-batch.ts',
    find: 'this.#cluster.now - COUNTED_MS',
    replace: '0',
    test: `${SLOW} > bindings that hang do not keep another pod from being bound`,
  },
  {
    guard: 'the scheduler returns to the pods that it left',
    file: 'src/controllers/workloads/scheduler/index.ts',
    find: 'batch.hasDropped ? COUNTED_MS : Infinity',
    replace: 'Infinity',
    test: `${SLOW} > pods that were left for later are bound although the request for that run fails`,
  },
  {
    guard: 'slow commits make no CronJob miss its deadline',
    file: 'src/controllers/runtime/congestion.ts',
    find: "'cronjob',",
    replace: '',
    test: `${SLOW} > CronJobs that are due together meet their starting deadlines`,
  },
  {
    guard: 'slow commits fail no Job that succeeded in time',
    file: 'src/controllers/workloads/batch/job-progress.ts',
    find: 'timely ?? ',
    replace: '',
    test: `${SLOW} > Jobs whose pods succeed in time complete, although they are seen after their deadlines`,
  },
  {
    guard: 'a late run completes no Job whose pod was disrupted',
    file: 'src/controllers/workloads/batch/job-progress.ts',
    find: '(pod) => pod.disrupted',
    replace: '() => false',
    test: 'test/unit/controllers/workloads/job-deadline.test.ts > a deleted pod exits with 0 > with a late controller',
  },
  {
    guard: 'slow commits limit the events',
    file: 'durable-objects/control-loops/event-sink.ts',
    find: 'Math.min(PARALLEL, this.#congestion.limit)',
    replace: 'PARALLEL',
    test: BINDS,
  },
];
