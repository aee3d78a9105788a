import type { Guard } from '../guards.ts';

const MISSING_CA = 'test/unit/management/nodes/missing-ca.guards.test.ts';
const PROVISIONING = 'test/unit/management/lifecycle/guards/provisioning.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a cluster does not serve before it has its shards',
    file: 'src/management/lifecycle/runs/provision.ts',
    find: '  if (shards.pending !== undefined) return shards;\n',
    replace: '',
    test: `${PROVISIONING} > provisioning waits for its shards`,
  },
  {
    guard: 'a cluster does not serve before it has its version',
    file: 'src/management/lifecycle/runs/provision.ts',
    find: '    if (pending !== undefined) return { managed, pending };\n',
    replace: '',
    test: `${PROVISIONING} > provisioning waits for the check of a new version`,
  },
  {
    guard: 'provisioning waits for another operation',
    file: 'src/management/lifecycle/runs/provision.ts',
    find: '    if (blocked !== undefined) return blocked;\n',
    replace: '',
    test: `${PROVISIONING} > provisioning waits for a restore from a backup that has begun meanwhile`,
  },
  {
    guard: 'a user gets no join token for a cluster without a CA',
    file: 'src/management/nodes/subresource.ts',
    find: 'config.clusterSigning === undefined',
    replace: 'false',
    test: `${MISSING_CA} > a user gets no join token for a cluster without a CA`,
  },
  {
    guard: 'a host gets no join token for a cluster without a CA',
    file: 'src/management/routes/host.ts',
    find: 'config.clusterSigning === undefined',
    replace: 'false',
    test: `${MISSING_CA} > a host gets no join token for a cluster without a CA`,
  },
];
