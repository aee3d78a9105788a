import type { Guard } from '../guards.ts';

const WRITES = 'test/unit/apiserver/registry/write-deadline.guards.test.ts';
const OPERATIONS = 'test/unit/management/operation-deadline.guards.test.ts';
const CLIENT = 'test/unit/keyspace/client.test.ts > keyspace client';
const SHARDED = 'test/unit/keyspace/sharded.test.ts > namespaces';
const QUEUED = `${WRITES} > a queued patch is not sent after its 504, and the patches beside it commit`;
const RESENT = `${CLIENT} > resends a proposal that may be done only while one of its requests has time`;
const SETTINGS = `${OPERATIONS} > a request is served at most 20 times while the settings keep changing`;

export const guards: Guard[] = [
  {
    guard: 'writes get the deadline of their request',
    file: 'src/apiserver/routes/stage.ts',
    find: 'if (deadline !== undefined) policy.pinDeadline(',
    replace: 'if (false) policy.pinDeadline(',
    test: `${WRITES} > a DELETE that meets a conflict after its 504 is not sent again`,
  },
  {
    guard: 'a request proposes nothing after its deadline',
    file: 'src/apiserver/policy/guard.ts',
    find: 'if (!isLate(batch)) return;',
    replace: 'return;',
    test: `${WRITES} > the deletion of a collection stops at its deadline`,
  },
  {
    guard: 'a 504 ends the deadline',
    file: 'src/apiserver/request/deadline.ts',
    find: 'request.terminated || ',
    replace: '',
    test: `${WRITES} > a 504 ends the retries even if the clock does not show the deadline yet`,
  },
  {
    guard: 'the clock ends the deadline before the timer fires',
    file: 'src/apiserver/request/deadline.ts',
    find: ' || now().getTime() >= deadline',
    replace: '',
    test: `${WRITES} > a write whose time ends before it is sent gets 504`,
  },
  {
    guard: 'a request that is served again keeps its deadline',
    file: 'src/apiserver/request/stage.ts',
    find: 'timeLeft(c.req.raw, timeoutMs)',
    replace: 'timeoutMs',
    test: `${OPERATIONS} > a request that is served again under new settings keeps its deadline`,
  },
  {
    guard: 'the retries of a delete have a bound',
    file: 'src/apiserver/registry/delete.ts',
    find: 'if (Date.now() > deadline)',
    replace: 'if (false)',
    test: `${WRITES} > a DELETE that always meets a conflict ends after 34 s`,
  },
  {
    guard: 'the retries of an update have a bound',
    file: 'src/apiserver/registry/update.ts',
    find: 'if (Date.now() > deadline)',
    replace: 'if (false)',
    test: `${WRITES} > a PATCH that always meets a conflict ends after 34 s`,
  },
  {
    guard: 'the deletion of a Service is completed after the deadline',
    file: 'src/apiserver/registry/delete.ts',
    find: '{ ...batch, deadlines: [NO_DEADLINE] }',
    replace: 'batch',
    test: `${WRITES} > the Endpoints of a deleted Service are deleted after the deadline too`,
  },
  {
    guard: 'a batch of updates keeps their deadlines',
    file: 'src/keyspace/layers/write-queue.ts',
    find: 'deadlines: deadlinesOf(this.changes),',
    replace: '',
    test: QUEUED,
  },
  {
    guard: 'the deadline of one update does not fail the others in its batch',
    file: 'src/keyspace/layers/write-queue.ts',
    find: 'if (error instanceof DeadlineExceededError)',
    replace: 'if (false)',
    test: QUEUED,
  },
  {
    guard: 'a late write of policy leaves the queue',
    file: 'src/apiserver/policy/group-commit.ts',
    find: 'else if (isLate(entry.batch))',
    replace: 'else if (false)',
    test: `${WRITES} > a queued write of policy is not sent after its 504, and the writes beside it commit`,
  },
  {
    guard: 'the deadline of one write of policy does not fail the others in its batch',
    file: 'src/apiserver/policy/group-commit.ts',
    find: 'if (error instanceof DeadlineExceededError &&',
    replace: 'if (false &&',
    test: `${WRITES} > writes of policy outlast the deadline of another in their batch`,
  },
  {
    guard: 'the client tries no further replica after the deadline',
    file: 'src/keyspace/client/calls.ts',
    find: 'requireInTime(call, progress.mayBeDone);',
    replace: '',
    test: `${CLIENT} > sends no proposal after its deadline`,
  },
  {
    guard: 'a shared proposal of unknown outcome is resent for the requests that have time',
    file: 'src/keyspace/client/calls.ts',
    find: 'requireInTime(call, progress.mayBeDone);',
    replace: 'requireInTime(call);',
    test: RESENT,
  },
  {
    guard: 'a charge is undone if the deadline passes between two shards',
    file: 'src/keyspace/layers/sharded.ts',
    find: '.catch(undoIfLate)',
    replace: '',
    test: `${SHARDED} > undoes the charge of a write whose deadline passes between its shards`,
  },
  {
    guard: 'the retries after a stale namespace fence have a bound',
    file: 'src/keyspace/layers/sharded.ts',
    find: 'if (attempt === ATTEMPTS) throw namespaceReplaced();',
    replace: '',
    test: `${SHARDED} > gives up on a live namespace whose fence keeps returning`,
  },
  {
    guard: "the retries of a run's first write in a shard have a bound",
    file: 'src/keyspace/layers/fence.ts',
    find: 'attempt < ATTEMPTS',
    replace: '',
    test: `${SHARDED} > gives up on a shard in which earlier runs keep storing their numbers`,
  },
  {
    guard: 'an operation on a cluster does not begin after its deadline',
    file: 'src/management/subresources.ts',
    find: 'beginningBy(ctx.policy.deadline, tenant)',
    replace: 'tenant',
    test: `${OPERATIONS} > an operation on a cluster does not begin after its deadline`,
  },
  {
    guard: 'an operation that has written finishes',
    file: 'src/management/operation-deadline.ts',
    find: 'if (result.ok) deadlines = undefined;',
    replace: '',
    test: `${OPERATIONS} > an operation that has written finishes after its deadline`,
  },
  {
    guard: "the repeats of a client's request under new settings have a bound",
    file: 'src/deployment/runtime.ts',
    find: '!request.canReplay || attempt === SETTINGS_ATTEMPTS',
    replace: '!request.canReplay',
    test: SETTINGS,
  },
  {
    guard: "the repeats of the server's own call under new settings have a bound",
    file: 'src/deployment/runtime.ts',
    find: 'newer === server || attempt === SETTINGS_ATTEMPTS',
    replace: 'newer === server',
    test: SETTINGS,
  },
  {
    guard: 'the retries of a publication have a bound',
    file: 'src/management/lifecycle/supersession.ts',
    find: 'if (attempt === PUBLISH_ATTEMPTS)',
    replace: 'if (false)',
    test: `${OPERATIONS} > the publication of a Cluster that keeps changing ends`,
  },
  {
    guard: 'the retries of a change of layout have a bound',
    file: 'src/keyspace/admin/layout-store.ts',
    find: 'attempt < ATTEMPTS',
    replace: '',
    test: `${OPERATIONS} > the update of a layout that keeps changing ends`,
  },
];
