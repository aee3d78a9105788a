import { expect, test, vi } from 'vitest';
import { summarize } from '../../../../src/apiserver/routes/code-version.ts';
import { awaitVersion, defersUpdates, withImmediateUpdate } from '../../../../src/cli/deploy/code-update.ts';
import { ApiError, Client, RequestError } from '../../../../src/cli/shared/client.ts';
import type { ReplicaReport } from '../../../../src/keyspace/admin/replica-stats.ts';
import type { CodeVersionReport } from '../../../../src/protocol/code-version.ts';
import type { ReplicaStats } from '../../../../src/protocol/services/stats.ts';

vi.spyOn(process.stderr, 'write').mockReturnValue(true);

const replica = (codeVersion?: string): ReplicaReport => ({ id: 1, up: true, stats: { codeVersion } as ReplicaStats });
const DOWN: ReplicaReport = { id: 1, up: false };
const report = (worker: string | undefined, ...replicas: ReplicaReport[]): CodeVersionReport =>
  summarize(worker, [replicas]);

/** Takes the responses off the list. */
function wait(responses: (CodeVersionReport | Error)[], timeoutMs = 0): Promise<string | undefined> {
  const client = new Client({ server: 'https://test' });
  vi.spyOn(client, 'json').mockImplementation(async () => {
    const response = responses.shift();
    if (response instanceof Error) throw response;
    return response;
  });
  return awaitVersion(client, 'new', { data: '', timeoutMs });
}

test('replicas of earlier releases are outdated, and a shard that does not exist is not counted', () => {
  const shard = [replica('new'), replica('old'), replica(), { id: 4, up: true }, DOWN];
  expect(summarize('new', [shard, [DOWN, DOWN]]).replicas).toEqual({ current: 1, outdated: 3, unreachable: 1 });
});

test('the wait ends only when the Worker and every replica run the upload', async () => {
  const responses = [new ApiError(401, 'Unauthorized'), report('new', replica('old')), report('new', replica('new'))];
  expect([await wait(responses, 60_000), responses]).toEqual([undefined, []]);
});

test.each([
  [new ApiError(404, 'not found'), 'the Worker still runs an earlier version'],
  [report('old', replica('old')), 'the Worker still runs another version than new'],
  [report('new', replica('new'), replica('old'), DOWN), '1 of 3 replicas still run an earlier version'],
])('the timeout says what is outdated (%#)', async (response, cause) => {
  await expect(wait([response])).rejects.toThrow(new RegExp(`is not ready \\(${cause}.*--timeout`));
});

test.each([
  [report('new', replica('new'), DOWN), '1 of 2 replicas do not respond'],
  [report(undefined, replica()), 'no CF_VERSION_METADATA binding'],
  [new RequestError(403, '<html>'), 'in front of the Worker'],
])('what cannot be checked is reported without failing (%#)', async (response, doubt) => {
  expect(await wait([response])).toContain(doubt);
});

test('an immediate update overrides both places where a configuration can defer', () => {
  const code_update_strategy = { mode: 'deferred', max_delay: 300 };
  const durable_objects = { bindings: [], code_update_strategy };
  const config = { name: '', main: '', durable_objects, unsafe: { metadata: { code_update_strategy } } };
  const forced = withImmediateUpdate(config);
  expect([defersUpdates(config), defersUpdates(forced)]).toEqual([true, false]);
  expect(JSON.stringify(forced)).not.toContain('deferred');
  expect(forced.durable_objects).toHaveProperty('bindings');
});
