import type { Guard } from '../guards.ts';

const TESTS = 'test/unit/controllers/workloads/joint-commits.test.ts';
const [SET, UPDATE] = [`${TESTS} > a ReplicaSet`, `${TESTS} > a rolling update`];
const ROUNDS =
  'test/unit/controllers/workloads/commit-rounds.test.ts > 20 pods are installed in 8 rounds and rolled out in 20, without a conflict';
const HANGS = `${UPDATE} > starts no further pod while the deletions of its old set hang, and shows its counts`;
const COMMIT = 'src/controllers/runtime/joint-commit.ts';
const WRITES = 'src/controllers/workloads/deployments/writes.ts';

export const guards: Guard[] = [
  {
    guard: 'a dependent write is not sent once another has failed',
    file: COMMIT,
    find: 'if (member.needs.every(({ hasCommitted }) => hasCommitted)) return',
    replace: 'if (true) return',
    test: `${UPDATE} > gives up no old pod if the new set is rejected after it was held`,
  },
  {
    guard: 'a joined batch commits only under the policy that admitted its writes',
    file: COMMIT,
    find: 'propose(joinBatches(batches), policyRevision)',
    replace: 'propose(joinBatches(batches), undefined)',
    test: `${SET} > has its pods admitted again if the policy changes while they are held`,
  },
  {
    guard: 'a joined batch has the conditions of all its writes',
    file: 'src/protocol/storage/joined-batch.ts',
    find: 'conditions: batches.flatMap(({ conditions }) => conditions)',
    replace: 'conditions: batches[0]!.conditions',
    test: `${SET} > gets its pods although its status is outdated`,
  },
  {
    guard: 'two charges to one quota do not join',
    file: COMMIT,
    find: ' && canFollow(batch, keysOf(other.batch))',
    replace: '',
    test: `${SET} > stays within a quota, and is charged for every pod`,
  },
  {
    guard: 'a batch does not join one that changes what it tests',
    file: 'src/protocol/storage/joined-batch.ts',
    find: ' && !batch.conditions.some((one) => covers(one, key))',
    replace: '',
    test: `${TESTS} > a batch cannot follow one that writes what it tests or writes`,
  },
  {
    guard: 'held writes have a bound on their size',
    file: COMMIT,
    find: ' && bytes <= MAX_BYTES',
    replace: '',
    test: `${SET} > holds at most 512 KiB`,
  },
  {
    guard: 'held writes do not wait for a slow one',
    file: COMMIT,
    find: 'setTimeout(() => this.#release(), HOLD_MS)',
    replace: 'undefined',
    test: `${SET} > gets its pods while the admission of its status hangs`,
  },
  {
    guard: 'writes with an unknown outcome are not sent again',
    file: COMMIT,
    find: 'error instanceof DeadlineExceededError || error instanceof NoSpaceError',
    replace: 'true',
    test: `${SET} > does not send its pods again after an unknown outcome`,
  },
  {
    guard: 'full storage does not reject the deletions of a joined batch',
    file: COMMIT,
    find: ' || error instanceof NoSpaceError',
    replace: '',
    test: `${SET} > still deletes pods when storage is full`,
  },
  {
    guard: 'a run keeps only summaries of its writes',
    file: COMMIT,
    find: 'member.summaries = batch.operations.flatMap(this.#summarize);',
    replace: 'member.summaries = Object.assign(batch.operations.flatMap(this.#summarize), { batch });',
    test: `${SET} > keeps no operation that has committed`,
  },
  {
    guard: 'old pods are given up only for a set that exists',
    file: WRITES,
    find: 'await this.#commit.addDependent(async',
    replace: 'await this.#commit.add(async',
    test: `${UPDATE} > gives up no old pod if the new set is rejected after it was held`,
  },
  {
    guard: 'a run waits only briefly for its turn',
    file: 'src/controllers/runtime/advisory-locks.ts',
    find: 'within(MAX_WAIT_MS,',
    replace: 'within(Infinity,',
    test: HANGS,
  },
  {
    guard: 'a rolling update takes no step before the deletions of the last one',
    file: 'src/controllers/workloads/deployments/plan.ts',
    find: 'isStepPending(limits, sets) || ',
    replace: '',
    test: HANGS,
  },
  {
    guard: 'a set and its Deployment take turns',
    file: 'src/controllers/workloads/replica-sets.ts',
    find: 'await turn.take([keyOf(resource, namespace, name)]);',
    replace: '',
    test: ROUNDS,
  },
];
