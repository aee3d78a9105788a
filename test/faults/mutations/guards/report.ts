import type { Guard } from '../guards.ts';

const REQUESTS = 'test/unit/management/check/requests.guards.test.ts';
const BOUNDED = `${REQUESTS} > one report sends a bounded number of requests, and names what it leaves out`;

export const guards: Guard[] = [
  {
    guard: 'a report requests a bounded number of objects',
    file: 'src/management/check/entry-points.ts',
    find: 'due.length < MAX_PROBED',
    replace: 'true',
    test: BOUNDED,
  },
  {
    guard: 'a report has few requests in progress',
    file: 'src/management/check/entry-points.ts',
    find: 'length: PROBES_AT_ONCE',
    replace: 'length: due.length',
    test: BOUNDED,
  },
  {
    guard: 'a request that has passed is not repeated',
    file: 'src/management/check/entry-points.ts',
    find: 'before === version',
    replace: 'false',
    test: `${REQUESTS} > a command that polls requests a URL only until it has passed`,
  },
  {
    guard: 'the health controller passes over the pods of a namespace a bounded number of times',
    file: 'src/management/check/selectors.ts',
    find: 'selectors.size > MAX_SELECTORS',
    replace: 'false',
    test: `${REQUESTS} > many selectors without endpoints cost a bounded number of passes over the pods`,
  },
  {
    guard: 'a report looks for custom workloads in a bounded number of groups',
    file: 'src/management/check/operators.ts',
    find: 'prefixes.slice(0, MAX_GROUP_VERSIONS)',
    replace: 'prefixes',
    test: `${REQUESTS} > the search for custom workloads reads a bounded number of groups, once`,
  },
  {
    guard: 'the health controller polls ever more slowly',
    file: 'src/controllers/workloads/health.ts',
    find: 'Math.min(POLL_MS.max, doubled)',
    replace: 'POLL_MS.min',
    test: 'test/unit/management/check/real-pods.guards.test.ts > a pod that its node prepares fails by an event or after ten minutes, but not while it pulls',
  },
];
