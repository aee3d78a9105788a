/** Runs the workflows of docs/previews.md, and so action.yml, on a simulated runner. action.e2e.ts has the slow cases. */
import { readdirSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { expect, test } from 'vitest';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { startDeployment } from './hosted-previews.ts';
import { expectNoTrace } from './leftovers.ts';
import { launch, outputOf } from './run.ts';
import { Job } from './simulated-runner.ts';
import { ACTION, stepsOf } from './workflows.ts';

const BRANCH = `a,b=c'"$(touch\${IFS}injected)\`false\``;
const PATH = [dirname(findHelm() ?? 'helm'), process.env.PATH].join(delimiter);
const server = 'https://127.0.0.1:1';

/** A repository with the chart of `helm create`. */
async function repository(): Promise<string> {
  const folder = temporaryFolder();
  await outputOf(launch(['helm', 'create', 'chart'], folder, { PATH }));
  return folder;
}

test('a local cluster per job', async () => {
  const job = new Job({ workspace: await repository(), env: { PATH } });
  expect(await job.run(...stepsOf('chart'))).toMatch(/^web-chart +1\/1/m);
  expect(await job.run({ run: 'gunwale cluster list' })).toMatch(/^system +True/m);
  const { outputs } = job.results[0]!;
  expect(outputs).toEqual({
    name: 'default',
    kubeconfig: job.exported.KUBECONFIG,
    url: expect.any(String),
    'ingress-url': '',
    'ingress-urls': '[]',
  });
  expect(await job.finish()).toEqual([]);
  expect(readdirSync(job.temp)).toEqual([]);
  await expect(fetch(outputs.url!)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
});

test('a hosted clone per pull request', async () => {
  const workspace = await repository();
  const { server, env, operator, tokens } = await startDeployment(PATH);
  const onEvent = async (action: string): Promise<Record<string, string>> => {
    const expressions = {
      'vars.GUNWALE_URL': server,
      'github.head_ref': BRANCH,
      "github.event.action != 'closed'": action !== 'closed',
    };
    const event = { action, pull_request: { number: 42, state: action === 'closed' ? 'closed' : 'open' } };
    const job = new Job({ workspace, env, event, expressions });
    await job.run(...stepsOf('preview'));
    expect(await job.finish()).toEqual([]);
    expect(readdirSync(job.temp)).toEqual([]);
    const visible = JSON.stringify([job.results, job.exported]);
    expect([...tokens, env.ACTIONS_ID_TOKEN_REQUEST_TOKEN!].filter((token) => visible.includes(token))).toEqual([]);
    return job.results[0]!.outputs;
  };
  const name = 'preview-7-42';

  expect(await onEvent('opened')).toMatchObject({ name, url: `${server}/clusters/${name}` });
  await onEvent('synchronize');
  expect(JSON.parse(await operator(`gunwale cluster get ${name} -o json`)).spec).toMatchObject({ ttl: '24h' });
  const history = await operator(`gunwale cluster kubeconfig ${name} >preview
    kubectl --kubeconfig preview get configmap seed >&2
    helm --kubeconfig preview history web -o json`);
  // A cluster that was reused would have two revisions.
  expect(JSON.parse(history)).toMatchObject([{ revision: 1, status: 'deployed', description: BRANCH }]);

  expect(await onEvent('closed')).toEqual({});
  expect(await operator('gunwale cluster list')).not.toContain(name);
});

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
