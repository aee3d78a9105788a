/** `gunwale node host` for a deployment on the rig, with the workflow of docs/previews.md. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { sees, visit } from '../console/browser.ts';
import { startDeployment } from '../e2e/cli/hosted-previews.ts';
import { Job } from '../e2e/cli/simulated-runner.ts';
import { stepsOf } from '../e2e/cli/workflows.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { AS_DOCKER, cleanEngine, containers, PATH, scriptsOf, volumes, Workplace } from './support.ts';

const NAME = 'preview-7-42';
const commandFor = (start: string): string =>
  scriptsOf('docs/containers.md')
    .find((text) => text.startsWith(start))!
    .trim();

beforeEach(cleanEngine);

test('a pull request becomes a clone with a private URL, and closing it removes the node', async () => {
  const { server, env, operator, folder } = await startDeployment(PATH, undefined, 'rig');
  await operator(commandFor('gunwale node host-kubeconfig'));
  const machine = new Workplace();
  cpSync(join(folder, 'host.kubeconfig'), join(machine.folder, 'host.kubeconfig'));
  const startHost = async () => {
    const host = machine.start(`exec ${commandFor('gunwale node host --kubeconfig')}`);
    await host.printed('Ready: up to 8 nodes of 2Gi each, with podman');
    return host;
  };
  const workspace = temporaryFolder();
  cpSync(join(CHECKOUT, 'docs/examples/counter'), workspace, { recursive: true });
  const onEvent = async (action: string): Promise<string> => {
    const expressions = {
      'vars.GUNWALE_URL': server,
      'steps.preview.outputs.name': NAME,
      "github.event.action != 'closed'": action !== 'closed',
    };
    const event = { action, pull_request: { number: 42, state: action === 'closed' ? 'closed' : 'open' } };
    const job = new Job({ workspace, env, event, expressions });
    // The runner's engine is not the host's, so the image goes through the API.
    const ownEngine = `${AS_DOCKER}mkdir -p bin; printf '#!/bin/sh\\n[ $1 = ps ] || exec podman "$@"' >bin/docker; chmod +x bin/docker; PATH=$PWD/bin:$PATH\n`;
    await job.run(...stepsOf('application').map((step) => (step.run ? { ...step, run: ownEngine + step.run } : step)));
    expect(await job.finish()).toEqual([]);
    return job.summary;
  };

  let host = await startHost();
  const url = (await onEvent('opened')).trim();
  expect(await containers()).toEqual([`gunwale-${NAME}-1`]);
  const { page, expectErrors } = await visit(url);
  expectErrors(/403/);
  await sees(page, 'This application is private');
  await page.goto((await operator(`gunwale cluster link ${NAME} web`)).trim());
  await sees(page, 'Visit number 1');
  const inPreview = (command: string) =>
    operator(`gunwale cluster kubeconfig ${NAME} >preview; kubectl --kubeconfig preview ${command}`);
  expect(await inPreview('get configmap seed -o name')).toBe('configmap/seed\n');
  // 2 GiB less the node's own share and the eviction threshold.
  expect(await inPreview("get node gunwale-1 -o 'jsonpath={.status.allocatable.memory}'")).toBe('1356Mi');

  await onEvent('closed');
  await expect.poll(async () => [...(await containers()), ...(await volumes())]).toEqual([]);

  // A cluster that is deleted while the host is down.
  await operator('gunwale cluster update staging --nodes 1');
  process.kill(-host.child.pid!, 'SIGKILL');
  await expect.poll(containers).toEqual([]);
  expect(await volumes()).toHaveLength(1);
  await operator('gunwale cluster delete staging');
  host = await startHost();
  await expect.poll(volumes).toEqual([]);

  await operator('gunwale cluster revoke system --user gunwale:node-host:build-1');
  expect(await host.ended).toMatchObject({ code: 1, stderr: expect.stringContaining('was revoked or has expired') });
});
