/** What people expect of a command: completion in real shells, days, several names, and a word when it stops. */

import { chmodSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import manifest from '../../../package.json' with { type: 'json' };
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { makeServer } from '../../../src/local/pki/certificates.ts';
import { projectFile } from '../../../src/local/project.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { gunwale, launch, listen, outputOf, type Running } from './run.ts';

const local = await startLocalCluster(['--replicas=1']);
afterAll(() => local.stop().then(local.remove));
const { folder } = local;
const env = { GUNWALE_KUBECONFIG: join(folder, 'data/operator.kubeconfig'), PATH: `${folder}:${process.env.PATH}` };
const start = (line: string): Running => gunwale(line.split(' '), folder, env);
const ok = (line: string): Promise<string> => outputOf(start(line));

beforeAll(async () => {
  writeFileSync(
    join(folder, 'gunwale'),
    `#!/bin/sh\nexec '${process.execPath}' '${projectFile('build/local.mjs')}' "$@"\n`,
  );
  chmodSync(join(folder, 'gunwale'), 0o755);
  for (const name of ['shop', 'team']) await ok(`cluster create ${name}`);
});

/** Types a line and a tab into an interactive shell, and gives the line as it then stands. */
const typedInto = (shell: string, setup: string) => (line: string) => [
  'zsh',
  '-fc',
  `zmodload zsh/zpty; zpty s ${shell}; zpty -w s $1; zpty -w s 'echo SET$((1+1))'; zpty -r s out '*SET2*'
     zpty -w s $2$'\\t\\1echo LINE$((1+1)) '; zpty -r s out '*LINE2 *'$'\\n'; print -r -- \${out##*LINE2 }`,
  'zsh',
  setup,
  line,
];

describe.each<[string, (line: string) => string[]]>([
  ['bash', typedInto('bash --norc -i', 'eval "$(gunwale completion bash)"')],
  ['zsh', typedInto('zsh -fi', 'bindkey -e; autoload compinit; compinit -uD; source <(gunwale completion zsh)')],
  ['fish', (line) => ['fish', '-Nc', 'gunwale completion fish | source; complete -C $argv[1] | cut -f1', line]],
])('%s completes', (_, command) => {
  test.each([
    ['gunwale clu', 'cluster'],
    ['gunwale cluster delete team sh', 'shop'],
    ['gunwale cluster list --output y', 'yaml'],
    ['gunwale start --add-c', '--add-context'],
    ['gunwale context rem', 'remove'],
    ['gunwale start --simulated-m', '--simulated-metrics'],
    ['gunwale cluster create a --ingress pr', 'private'],
    ['gunwale cluster list --output=j', '--output=json'],
    ['gunwale console --cluster te', 'team'],
    ['gunwale cluster list --kubeconfig data/oper', 'data/operator.kubeconfig'],
  ])('%s', async (line, word) => {
    const output = await outputOf(launch(command(line), folder, { ...env, TERM: 'xterm' }));
    expect(output.trim().split(' ').at(-1)).toBe(word);
  });
});

test('version, and help by task', async () => {
  expect(await ok('version')).toContain(`Gunwale ${manifest.version}\nKubernetes 1.36.`);
  expect(await ok('--help-all')).toMatch(/Run on this machine:\n {2}start .*Other:\n {2}version .*completion .*help /s);
});

test('durations can have days', async () => {
  const { spec } = JSON.parse(await ok('cluster create days --ttl 1d12h --event-ttl 2d -o json'));
  expect([spec.ttl, spec.settings.eventTTLSeconds]).toEqual(['36h', 172_800]);
  await ok('cluster kubeconfig days --expires 7d');
  const [{ expiresAt }] = JSON.parse(await ok('cluster credentials days -o json')).items;
  expect(Math.round((Date.parse(expiresAt) - Date.now()) / 3_600_000)).toBe(168);
});

test("a cluster's own kubeconfig is told that it needs the operator's", async () => {
  writeFileSync(join(folder, 'shop.kubeconfig'), await ok('cluster kubeconfig shop'));
  const { stderr } = await start('cluster list --kubeconfig shop.kubeconfig').ended;
  expect(stderr).toMatch(/401.*kubeconfig of cluster shop, but this command needs the operator's/);
});

test('check says why an Ingress has no URL in an offline cluster', async () => {
  await ok('cluster create copy --offline --ingress private');
  writeFileSync(join(folder, 'copy.kubeconfig'), await ok('cluster kubeconfig copy'));
  const create = 'kubectl --kubeconfig copy.kubeconfig create ingress web --class=gunwale --rule=/=web:80';
  await outputOf(launch(create.split(' '), folder));
  expect(await ok('cluster check copy')).toMatch(/it has no URL, because .*offline/);
});

test('check reads one namespace for a user who may read no other', async () => {
  writeFileSync(join(folder, 'team.kubeconfig'), await ok('cluster kubeconfig team'));
  writeFileSync(join(folder, 'ann.kubeconfig'), await ok('cluster kubeconfig team --user ann'));
  for (const create of ['rolebinding view --clusterrole=view --user=ann', 'deployment web --image=web'])
    await outputOf(launch(`kubectl --kubeconfig team.kubeconfig create ${create}`.split(' '), folder));
  expect(await start('cluster check team -n default --timeout 1s --kubeconfig ann.kubeconfig').ended).toMatchObject({
    code: 1,
    stdout:
      'Not ready: Deployment default/web (0 of 1 ready, still starting)\n  no controller has handled it (see --workload-controllers)\n',
  });
  expect((await start('cluster check team -n absent').ended).stderr).toContain('"absent" not found');
});

test('an interrupted creation says that it goes on', async () => {
  const ca = await makeAuthority();
  const cluster = { kind: 'Cluster', metadata: { name: 'slow', uid: 'u', resourceVersion: '1' }, spec: {} };
  const watched = Promise.withResolvers<void>();
  // It accepts the cluster, which never becomes ready.
  const server = createServer(await makeServer(ca, ['127.0.0.1']), ({ method, url }, response) => {
    if (url!.includes('watch=')) watched.resolve();
    else response.end(JSON.stringify(method === 'POST' ? cluster : { metadata: cluster.metadata, items: [cluster] }));
  });
  onTestFinished(() => server.close().closeAllConnections());
  writeFileSync(
    join(folder, 'mock'),
    kubeconfig(`https://127.0.0.1:${await listen(server)}`, ca.cert, { token: 'own' }),
  );
  const creating = start('cluster create slow --kubeconfig mock');
  await watched.promise;
  expect(await creating.stop()).toMatchObject({
    code: 130,
    stderr: expect.stringContaining('slow is still being created'),
  });
});

test('several clusters are deleted, also if one of them cannot be', async () => {
  expect(await start('cluster delete shop Team').ended).toMatchObject({ code: 1, stdout: '' });
  expect(await start('cluster delete shop absent team').ended).toEqual({
    code: 1,
    stdout: 'Cluster shop is deleted.\nCluster team is deleted.\n',
    stderr: expect.stringContaining('"absent" not found'),
  });
  await ok('cluster delete shop days --ignore-not-found');
  expect(await ok('cluster list')).not.toMatch(/shop|team|days/);
});
