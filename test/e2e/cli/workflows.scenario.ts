/** The documented workflows, and inputs that action.yml refuses. action.slow.ts has the slow cases. */
import { expect, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { testWorkflows } from './documented-workflows.ts';
import { expectNoTrace } from './leftovers.ts';
import { Job } from './simulated-runner.ts';
import { ACTION } from './workflows.ts';

const server = 'https://127.0.0.1:1';

testWorkflows();

test.for<[Record<string, string>, string]>([
  [{ server: '' }, '"server" is empty'],
  [{ server: 'http://127.0.0.1:1' }, '"server" must be "local" or https://HOST'],
  [{ server: `${server}/clusters/system` }, 'with no path'],
  [{ from: 'staging' }, '"from" is for hosted previews'],
  [{ flags: '-- touch injected' }, 'cannot contain "--"'],
  [{ server, name: 'a\n::add-mask::b' }, '"name" must be 1 to 36 lowercase letters'],
  [{ server, keep: 'yes' }, '"keep" must be true or false, not "yes"'],
  [{ server, ttl: '' }, '"ttl" is empty'],
  [{ server }, 'Add "id-token: write"'],
  [{ flags: '--##[add-mask]$(touch>injected)' }, '##[add-mask]$(touch>injected)'],
])('the inputs %j fail with one error and leave nothing', async ([inputs, message]) => {
  const workspace = temporaryFolder();
  const job = new Job({ workspace });
  const result = await job.step({ uses: ACTION, with: inputs });
  expect(result).toMatchObject({ code: 1, commands: [expect.stringContaining(message)] });
  expect(result.commands[0]).toMatch(/^error: /);
  expect(await job.finish()).toEqual([]);
  for (const folder of [job.temp, workspace]) await expectNoTrace(folder);
});

test('a pull request from a fork is told why it gets no preview', async () => {
  const event = { pull_request: { number: 1, state: 'open', head: { repo: { id: 8 } }, base: { repo: { id: 7 } } } };
  const result = await new Job({ workspace: temporaryFolder(), event }).step({ uses: ACTION, with: { server } });
  expect(result).toMatchObject({ code: 1, commands: [expect.stringContaining('from a fork gets no OIDC token')] });
});
