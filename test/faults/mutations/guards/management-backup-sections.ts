import type { Guard } from '../guards.ts';

const REBUILD = 'test/unit/management/backup/rebuild.guards.test.ts';
const SECTION = 'test/unit/management/backup/section.guards.test.ts';
const SUCCESSOR = 'test/unit/management/backup/successor.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'the former uid leads to the restored cluster',
    file: 'src/management/backup/begin.ts',
    find: '  await deployment.system.keyspace().propose(successorBatch(originalUid, tenant.ref));\n',
    replace: '',
    test: `${SUCCESSOR} > the former uid leads to the restored cluster`,
  },
  {
    guard: 'a late restore does not take the name from a later cluster',
    file: 'src/management/backup/begin.ts',
    find: 'publishUnlessSuperseded(managed, tenant.ref)',
    replace: 'deployment.publish(tenant.ref)',
    test: `${SUCCESSOR} > a restore that stalls until its cluster is deleted does not take the name from a later one`,
  },
  {
    guard: 'a successor is recorded only while it has the name',
    file: 'src/apiserver/tenants/directory.ts',
    find: "[{ type: 'field', key: nameKey(ref.name), field: 'uid', value: ref.uid }]",
    replace: '[]',
    test: `${SUCCESSOR} > the former uid does not lead to a cluster that has lost its name meanwhile`,
  },
  {
    guard: 'a backup has every page of its records',
    file: 'src/management/backup/save.ts',
    find: 'while (after !== undefined)',
    replace: 'while (false)',
    test: `${SECTION} > a section has every page of the bootstrap tokens, and the credentials`,
  },
  {
    guard: 'a backup has the bootstrap tokens',
    file: 'src/management/backup/save.ts',
    find: '    yield* pages(BOOTSTRAP_TOKENS, lineOf);\n',
    replace: '',
    test: `${SECTION} > a section has every page of the bootstrap tokens, and the credentials`,
  },
  {
    guard: 'a backup has the credentials',
    file: 'src/management/backup/save.ts',
    find: '    for (const prefix of CARRIED_PREFIXES) yield* pages({ prefix }, recordLineOf);\n',
    replace: '',
    test: `${SECTION} > a section has every page of the bootstrap tokens, and the credentials`,
  },
  {
    guard: "a backup's directory matches its Cluster objects",
    file: 'src/management/backup/save.ts',
    find: "ref.name === 'system' ?",
    replace: 'false ?',
    test: `${SECTION} > the directory in the section of system is as old as its Cluster objects`,
  },
  {
    guard: 'a page of the names of clusters has a bounded size',
    file: 'src/management/backup/save.ts',
    find: '    maxBytes: NAMES_BYTES,\n',
    replace: '',
    test: `${SECTION} > the names of clusters are read in pages of 64 KiB`,
  },
  {
    guard: "a backup does not show a cluster's keys",
    file: 'src/management/backup/save.ts',
    find: '{ ref, sealed:',
    replace: '{ ref, ...secrets, sealed:',
    test: `${REBUILD} > one cluster > has its keys sealed in its section`,
  },
  {
    guard: "a rebuild passes the backup's revision",
    file: 'src/management/backup/progress.ts',
    find: 'this.value.revision + 1',
    replace: '0',
    test: `${SECTION} > a rebuild lifts the revision above the backup's, and to the clock's`,
  },
  {
    guard: 'a rebuild passes every revision that was served',
    file: 'src/management/backup/progress.ts',
    find: 'now.getTime() * REVISIONS_PER_MS',
    replace: '0',
    test: `${SECTION} > a rebuild lifts the revision above the backup's, and to the clock's`,
  },
  {
    guard: 'a cluster that serves is not taken for an unfinished rebuild',
    file: 'src/management/backup/progress.ts',
    find: "underlyingState(stored) !== 'restoring'",
    replace: 'false',
    test: `${SECTION} > a rebuild has served once its cluster has left the state restoring, even if its record is behind`,
  },
];
