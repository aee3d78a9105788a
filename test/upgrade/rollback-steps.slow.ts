/** The changelog's steps for a rollback to 0.3.0, and the commands that the check prints, run as they are written. */
import { chmodSync, readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { projectFile } from '../../src/local/project.ts';
import { shellWord } from '../../src/util/shell.ts';
import { connectionOf } from '../e2e/api.ts';
import { launch, outputOf } from '../e2e/cli/run.ts';
import { buildBundle } from '../edge/rig/bundle.ts';
import { startRig } from '../edge/rig/rig.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { backend, createIngress, Visitor } from '../support/ingress.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { codeBlocksOf } from '../support/markdown.ts';
import { RELEASE_0_3_0, releaseFolder } from '../support/release.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { ClusterApi, CORE, clientOf, create, populate, workload } from './support.ts';

interface Deployment {
  operatorKubeconfig: string;
  /** For one that has no data folder. */
  rootKey?: string;
  /** Replaces the code with that of release 0.3.0. */
  rollBack(): Promise<void>;
}

const release = releaseFolder(RELEASE_0_3_0);
const WEB = '/apis/apps/v1/namespaces/kept/deployments/web';

/** Its node host finds only engines that do not work. */
async function startLocally(): Promise<Deployment> {
  const engines = temporaryFolder({ docker: '#!/bin/sh\nexit 1\n', podman: '#!/bin/sh\nexit 1\n' });
  for (const name of ['docker', 'podman']) chmodSync(join(engines, name), 0o755);
  vi.stubEnv('PATH', engines + delimiter + process.env.PATH);
  let server = await startLocalCluster([]).finally(() => vi.unstubAllEnvs());
  onTestFinished(async () => {
    await server.stop();
    server.remove();
  });
  const { folder } = server;
  const port = String(server.run().port);
  return {
    operatorKubeconfig: join(folder, 'data/operator.kubeconfig'),
    async rollBack() {
      await server.stop();
      server = await startLocalCluster(['--port', port], folder, release);
    },
  };
}

async function startOnRig(): Promise<Deployment> {
  const rig = await startRig({ rtt: 20, ingressDomain: 'ingress.localhost' });
  onTestFinished(() => rig.stop());
  return {
    operatorKubeconfig: rig.operatorKubeconfig,
    rootKey: rig.rootKey,
    rollBack: async () => rig.redeploy({ bundle: await buildBundle(release) }),
  };
}

function documentedSteps(): string {
  const [, section = ''] = readFileSync(projectFile('CHANGELOG.md'), 'utf8').split('### Roll back to 0.3.0\n');
  return codeBlocksOf(section)[0]!.text;
}

/** The commands in the remedies of the errors. */
const remediesIn = (output: string): string[] =>
  [...output.matchAll(/^error: .*\n(.*)/gm)].flatMap(([, remedy]) =>
    [...remedy!.matchAll(/"(gunwale [^"]+)"|run: (kubectl .*)/g)].map(([, own, other]) => own ?? other!),
  );

test.each([
  ['a local server', startLocally],
  ['the rig', startOnRig],
])('on %s, release 0.3.0 then serves and manages every cluster', { timeout: 900_000 }, async (_, start) => {
  const { operatorKubeconfig, rootKey, rollBack } = await start();
  const folder = temporaryFolder();
  const env = { KUBECONFIG: operatorKubeconfig, GUNWALE_KUBECONFIG: operatorKubeconfig, GUNWALE_ROOT_KEY: rootKey };
  const shell = (script: string, root = CHECKOUT) => {
    const prelude = `gunwale() { ${shellWord(join(root, 'src/cli/gunwale.mjs'))} "$@"; }\n`;
    return launch(['bash', '-ec', prelude + script], folder, env);
  };
  const run = (script: string, root?: string): Promise<string> => outputOf(shell(script, root));
  const apiOf = (name: string) => new ClusterApi(join(folder, `${name}.kubeconfig`));

  const clusters = {
    metrics: '--simulated-nodes 2 --simulated-metrics --shard events,leases',
    containers: '--nodes 1 --no-wait',
    site: '--ingress public --simulated-nodes 1 --deletion-protection',
    deleted: '',
  };
  for (const [name, flags] of Object.entries(clusters)) {
    await run(`gunwale cluster create ${name} ${flags}
      kubectl wait --for=condition=Ready --timeout=90s cluster/${name}
      gunwale cluster kubeconfig ${name} >${name}.kubeconfig`);
    await populate(apiOf(name));
  }
  await create(apiOf('metrics'), '/apis/apps/v1/namespaces/kept/deployments', workload('web', 2));
  const password = { 'auth-type': 'basic' };
  const [address] = await createIngress(clientOf(apiOf('site')), 'admin', { defaultBackend: backend('web') }, password);
  await run(`gunwale backup save old.backup; gunwale cluster delete deleted
    gunwale backup restore old.backup --cluster deleted`);

  const refused = await shell(documentedSteps()).ended;
  expect(refused.code).toBe(1);
  const findings = refused.stdout.match(/^\w+: cluster\/.*/gm)!;
  const aboutEvents = findings.filter((line) =>
    /^warning: .*\bevents\b.*expir|^warning: .*expir.*\bevents\b/.test(line),
  );
  expect(aboutEvents).toHaveLength(4);
  const others = findings.filter((line) => !aboutEvents.includes(line));
  expect(others.map((line) => /^\w+: cluster\/\w+/.exec(line)![0])).toEqual([
    'error: cluster/containers',
    'error: cluster/deleted',
    'error: cluster/metrics',
    'warning: cluster/site',
    'error: cluster/site',
  ]);
  for (const remedy of remediesIn(refused.stdout)) await run(remedy.replace(' NEW ', ' clone '));
  await run('gunwale cluster kubeconfig clone >clone.kubeconfig');
  expect(await run(documentedSteps())).toContain('The deployment can be rolled back to 0.3.0.');

  await rollBack();
  for (const name of ['metrics', 'containers', 'site', 'clone']) {
    await run(`gunwale cluster suspend ${name}; gunwale cluster resume ${name}`, release);
    expect((await apiOf(name).get(`${CORE}/secrets/reader`)).json.data).toEqual({ binary: 'AP8A/w==' });
    await create(apiOf(name), `${CORE}/configmaps`, { metadata: { name: 'after' } });
  }
  await apiOf('metrics').merge(WEB, { spec: { replicas: 3 } });
  const ready = async () => (await apiOf('metrics').get(WEB)).json.status.readyReplicas;
  await expect.poll(ready, { timeout: 90_000 }).toBe(3);
  const visitor = new Visitor(connectionOf(operatorKubeconfig).tls.ca as string);
  expect(await visitor.page(address)).toMatch(/^403 This application is private/);
  expect((await apiOf('site').get('/api/v1/nodes')).json.items).toHaveLength(1);
  await run(`gunwale backup verify before-rollback.backup --data ${dirname(operatorKubeconfig)}`, release);
});
