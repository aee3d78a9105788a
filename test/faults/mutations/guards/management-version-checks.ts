import type { Guard } from '../guards.ts';

const CHANGE = 'test/unit/management/versions/change.guards.test.ts';
const CLONE = 'test/unit/management/snapshots/clone.guards.test.ts';
const ROLLBACK = 'test/unit/management/rollback.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: 'a kubelet that is too old prevents an upgrade',
    file: 'src/management/versions/skew.ts',
    find: ' || older > MAX_MINORS_OLDER',
    replace: '',
    test: `${CHANGE} > a skew of a kubelet prevents only the change that increases it`,
  },
  {
    guard: 'a newer kubelet prevents a rollback',
    file: 'src/management/versions/skew.ts',
    find: 'older < 0 || ',
    replace: '',
    test: `${CHANGE} > a skew of a kubelet prevents only the change that increases it`,
  },
  {
    guard: 'a rollback finds the fields that are gated off',
    file: 'src/management/versions/lost-fields.ts',
    find: 'gatedFields(object, after, to)',
    replace: '[] as FieldPath[]',
    test: `${CHANGE} > a rollback, and a clone of the older version, name the objects that would lose something`,
  },
  {
    guard: 'a rollback finds the fields that the release lacks',
    file: 'src/management/versions/lost-fields.ts',
    find: '...unknownFields(object, plan, []), ',
    replace: '',
    test: `${CHANGE} > a rollback finds a field that the older release does not have`,
  },
  {
    guard: "a copy's objects are checked for the target's version",
    file: 'src/management/versions/copies.ts',
    find: 'resource && objectBlocker(change, resource, object)',
    replace: 'undefined',
    test: `${CLONE} > keeps nothing of a copy with an object that does not fit the version`,
  },
  {
    guard: "a copy's objects are adapted to the target's version",
    file: 'src/management/versions/copies.ts',
    find: 'change === undefined ? entry : adaptEntry(change, entry)',
    replace: 'entry',
    test: `${CHANGE} > a copy into an older version leaves out the objects that only the newer control plane has`,
  },
  {
    guard: 'a copy from another release is a change of version',
    file: 'src/management/versions/change.ts',
    find: 'kubernetesVersion === to.kubernetesVersion ?',
    replace: 'true ?',
    test: `${CHANGE} > a copy into an older version leaves out the objects that only the newer control plane has`,
  },
  {
    guard: "a tenant's webhook cannot stall a change of version",
    file: 'src/management/versions/removed-apis.ts',
    find: 'within(METRICS_MS, requestCounts(tenant))',
    replace: 'requestCounts(tenant)',
    test: `${CHANGE} > a check does not wait for metrics that never arrive`,
  },
  {
    guard: 'a rollback check finds the Ingresses that ask for a protection',
    file: 'src/management/rollback/ingresses.ts',
    find: '.protection !== undefined',
    replace: '.protection === null',
    test: `${ROLLBACK} > a check reads every cluster, applies the later releases' rows too, and fails for what it cannot read`,
  },
];
