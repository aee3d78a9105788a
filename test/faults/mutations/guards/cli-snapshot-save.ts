import type { Guard } from '../guards.ts';

const SAVE = 'test/unit/cli/snapshot-save.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'the file is examined after the download',
    file: 'src/cli/snapshot/save.ts',
    find: 'return reason !== undefined;',
    replace: 'return false;',
    test: `${SAVE} > keeps a file that appears during the download, and never replaces a kept one`,
  },
  {
    guard: 'a file that drew the early warning is kept',
    file: 'src/cli/snapshot/save.ts',
    find: "&& suffix() === '') return true;",
    replace: "&& suffix() === '') return false;",
    test: `${SAVE} > keeps another cluster's snapshot`,
  },
  {
    guard: 'a snapshot that cannot be restored gets another name',
    file: 'src/cli/snapshot/save.ts',
    find: ": '.unrestorable')",
    replace: ": '')",
    test: `${SAVE} > replaces nothing with a snapshot that is truncated or cannot be restored`,
  },
  {
    guard: 'a kept file is never replaced',
    file: 'src/cli/shared/keep-file.ts',
    find: ', constants.COPYFILE_EXCL',
    replace: '',
    test: `${SAVE} > keeps a file that appears during the download, and never replaces a kept one`,
  },
  {
    guard: 'a newer snapshot is kept',
    file: 'src/cli/snapshot/origin.ts',
    find: 'isNewer ?',
    replace: 'false ?',
    test: `${SAVE} > keeps a newer snapshot`,
  },
  {
    guard: "a namesake's snapshot is recognized",
    file: 'src/cli/snapshot/origin.ts',
    find: '? clusterUid !== uid',
    replace: '? false',
    test: `${SAVE} > keeps the snapshot of a deleted cluster of the same name`,
  },
  {
    guard: 'a snapshot is replaced only if it is known to be of the same cluster',
    file: 'src/cli/snapshot/origin.ts',
    find: 'if (!isSame)',
    replace: 'if (false)',
    test: `${SAVE} > keeps a snapshot that names no uid`,
  },
  {
    guard: 'a snapshot of a later revision is kept',
    file: 'src/cli/snapshot/origin.ts',
    find: 'revision > next.revision',
    replace: 'false',
    test: `${SAVE} > keeps a snapshot of a later revision`,
  },
  {
    guard: 'a truncated download replaces nothing',
    file: 'src/management/snapshots/format.ts',
    find: `if (trailer === undefined) throw new SnapshotError(\`the snapshot is truncated after \${state.objects} objects\`);`,
    replace: 'if (trailer === undefined) return;',
    test: `${SAVE} > replaces nothing with a snapshot that is truncated or cannot be restored`,
  },
];
