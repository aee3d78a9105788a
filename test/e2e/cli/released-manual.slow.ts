/** The manual and the action of the last three releases, unchanged, with the current code. testing-runners.slow.ts has their docs/testing.md. */
import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { projectFile, projectFolder } from '../../../src/local/project.ts';
import { readPage } from '../../support/markdown.ts';
import { RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../../support/release.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { testWorkflows } from './documented-workflows.ts';
import { startDeployment } from './hosted-previews.ts';
import { Job } from './simulated-runner.ts';
import { testTutorial } from './tutorial.ts';
import { ACTION } from './workflows.ts';

/** A copy, because Node.js runs no TypeScript below node_modules. Its imports resolve upward to the checkout's packages. */
function releasedAction(release: string): string {
  const folder = temporaryFolder();
  symlinkSync(projectFile('node_modules'), join(folder, 'node_modules'));
  cpSync(release, join(folder, 'action'), { recursive: true, preserveTimestamps: true });
  return join(folder, 'action');
}

describe.each([
  ['0.2.0', RELEASE_0_2_0, {}],
  ['0.3.0', RELEASE_0_3_0, { 'ingress-url': '', 'ingress-urls': '[]' }],
  ['0.4.0', RELEASE_0_4_0, { 'ingress-url': '', 'ingress-urls': '[]' }],
])('release %s', (_, commit, laterOutputs) => {
  const release = releaseFolder(commit);

  describe('its first steps', () => testTutorial(release));

  describe('its workflows', () => testWorkflows(release));

  test.each([
    ["today's action", () => projectFolder],
    ['its own action', () => releasedAction(release)],
  ])('its inputs and outputs work in %s', async (_, action) => {
    const { server, env, operator } = await startDeployment(process.env.PATH!, release);
    const inputs = { server, flags: '--simulated-nodes 2', from: 'staging', name: 'own', ttl: '3h', keep: 'false' };
    const declared = parse(readPage('action.yml', release));
    expect(Object.keys(inputs)).toEqual(Object.keys(declared.inputs));

    const event = { pull_request: { number: 42, state: 'open' } };
    const job = new Job({ workspace: temporaryFolder(), env, event, action: action() });
    await job.run({ uses: ACTION, with: inputs });
    const { outputs } = job.results[0]!;
    const { name, kubeconfig } = outputs;
    expect(Object.fromEntries(Object.keys(declared.outputs).map((key) => [key, outputs[key]]))).toEqual({
      kubeconfig: job.exported.KUBECONFIG,
      name: expect.stringMatching(/^own-/),
      url: `${server}/clusters/${name}`,
      ...laterOutputs,
    });
    const run = 'kubectl --kubeconfig "$FILE" get configmap/seed node/simulated-1 -o name';
    expect(await job.run({ run, env: { FILE: kubeconfig! } })).toBe('configmap/seed\nnode/simulated-1\n');
    expect(JSON.parse(await operator(`gunwale cluster get ${name} -o json`)).spec.ttl).toBe('3h');
    expect(await job.finish()).toEqual([]);
    expect(await operator('gunwale cluster list')).not.toContain(name);
  });
});
