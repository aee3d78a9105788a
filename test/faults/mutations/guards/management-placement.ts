import type { Guard } from '../guards.ts';

const PLACEMENT = 'test/unit/management/placement.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a shard that was left at the former placement moves',
    file: 'src/management/placement/step.ts',
    find: '(await Promise.all(arePlaced)).includes(false)',
    replace: 'false',
    test: `${PLACEMENT} > a shard that was created at the former placement follows, even if the status calls the cluster reconciled`,
  },
  {
    guard: 'a reconciled cluster has all replicas in every group',
    file: 'src/management/placement/step.ts',
    find: 'groupsOf(managed).every(hasAllReplicas)',
    replace: 'hasAllReplicas(managed.tenant.ref)',
    test: `${PLACEMENT} > a shard that was created at the former placement follows, even if the status calls the cluster reconciled`,
  },
  {
    guard: 'a move waits for another operation',
    file: 'src/management/placement/step.ts',
    find: '  if (blocked !== undefined) return blocked;\n',
    replace: '',
    test: `${PLACEMENT} > a move waits for another operation`,
  },
  {
    guard: 'a stalled run does not undo a later move',
    file: 'src/management/placement/step.ts',
    find: '      run: { fence: run, main: tenant.keyspace() },\n',
    replace: '',
    test: `${PLACEMENT} > a run that stalls does not undo a later move`,
  },
  {
    guard: 'a move publishes no deleted cluster',
    file: 'src/management/placement/step.ts',
    find: 'await publishUnlessSuperseded(managed, ',
    replace: 'await managed.deployment.publish(',
    test: `${PLACEMENT} > a move puts no deleted cluster back into the directory`,
  },
];
