import type { Guard } from '../guards.ts';

const QUOTAS = 'test/unit/management/lifecycle/guards/quotas.guards.test.ts';
const RECORDS = 'test/unit/management/lifecycle/guards/records.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'timers are read in pages',
    file: 'src/management/lifecycle/runs/timers.ts',
    find: '{ limit, ...(previous',
    replace: '{ limit: 0, ...(previous',
    test: `${RECORDS} > timers are read in order of time, in pages of 16 and then 256`,
  },
  {
    guard: 'no page of timers is missed',
    file: 'src/management/lifecycle/runs/timers.ts',
    find: 'if (timers.length < limit) return;',
    replace: 'return;',
    test: `${RECORDS} > timers are read in order of time, in pages of 16 and then 256`,
  },
  {
    guard: 'timers sort by time',
    file: 'src/management/lifecycle/runs/timers.ts',
    find: ".padStart(TIME_DIGITS, '0')",
    replace: '',
    test: `${RECORDS} > timers are read in order of time, in pages of 16 and then 256`,
  },
  {
    guard: "a run replaces no other cluster's timer",
    file: 'src/management/lifecycle/runs/timers.ts',
    find: ', term: termOf(name) }',
    replace: ' }',
    test: `${RECORDS} > a cluster's timer replaces its earlier ones, and no other cluster's`,
  },
  {
    guard: 'a cluster has one timer',
    file: 'src/management/lifecycle/runs/timers.ts',
    find: 'old !== key',
    replace: 'false',
    test: `${RECORDS} > a cluster's timer replaces its earlier ones, and no other cluster's`,
  },
  {
    guard: 'every creation of a day counts',
    file: 'src/management/quotas/creations.ts',
    find: ' + remaining',
    replace: '',
    test: `${RECORDS} > all of an owner's creations count, and no other owner's, and their records expire`,
  },
  {
    guard: "only the owner's own creations count",
    file: 'src/management/quotas/creations.ts',
    find: `\${ownerId}/\`;`,
    replace: `\${ownerId}\`;`,
    test: `${RECORDS} > all of an owner's creations count, and no other owner's, and their records expire`,
  },
  {
    guard: 'the record of a creation expires',
    file: 'src/management/quotas/creations.ts',
    find: '  ttlSeconds: CREATION_TTL_SECONDS,\n',
    replace: '',
    test: `${RECORDS} > all of an owner's creations count, and no other owner's, and their records expire`,
  },
  {
    guard: 'a ceiling raises no limit',
    file: 'src/management/quotas/ceilings.ts',
    find: '...exceeded(limits, ceiling)',
    replace: '...ceiling',
    test: `${RECORDS} > a ceiling lowers limits and their defaults, and raises none`,
  },
  {
    guard: 'a ceiling lowers a default too',
    file: 'src/management/quotas/ceilings.ts',
    find: 'limitsOf({ limits: { ...limits, ...lower } }, false)[name]',
    replace: 'amountOf(limits[name] ?? 0)',
    test: `${RECORDS} > a ceiling lowers limits and their defaults, and raises none`,
  },
  {
    guard: "a quota counts no other owner's clusters",
    file: 'src/management/quotas/records.ts',
    find: '{ labels, fields: [] }',
    replace: '{ labels: [], fields: [] }',
    test: `${QUOTAS} > a quota > counts the clusters of each owner, also in a dry run and a transfer`,
  },
];
