/** Runs the workflows of docs/previews.md, and so action.yml, on a simulated runner. */
import { readdirSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { expect, test } from 'vitest';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { startDeployment } from './hosted-previews.ts';
import { launch, outputOf } from './run.ts';
import { Job } from './simulated-runner.ts';
import { stepsOf } from './workflows.ts';

const BRANCH = `a,b=c'"$(touch\${IFS}injected)\`false\``;
const PATH = [dirname(findHelm() ?? 'helm'), process.env.PATH].join(delimiter);

/** A repository with the chart of `helm create`. */
async function repository(): Promise<string> {
  const folder = temporaryFolder();
  await outputOf(launch(['helm', 'create', 'chart'], folder, { PATH }));
  return folder;
}

/** `root` has the manual. The action and the server always run the current code. */
export function testWorkflows(root?: string): void {
  test('a local cluster per job', async () => {
    const job = new Job({ workspace: await repository(), env: { PATH } });
    expect(await job.run(...stepsOf('chart', root))).toMatch(/^web-chart +1\/1/m);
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
    const { server, env, operator, tokens } = await startDeployment(PATH, root);
    const onEvent = async (action: string): Promise<Record<string, string>> => {
      const expressions = {
        'vars.GUNWALE_URL': server,
        'github.head_ref': BRANCH,
        "github.event.action != 'closed'": action !== 'closed',
      };
      const event = { action, pull_request: { number: 42, state: action === 'closed' ? 'closed' : 'open' } };
      const job = new Job({ workspace, env, event, expressions });
      await job.run(...stepsOf('preview', root));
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
    // Without a merge conflict, both triggers start a run.
    expect(await onEvent('closed')).toEqual({});
  });
}
