/** The recipes of docs/providers.md, with kubectl and the standalone client on the machine's own Node.js. */

import { globSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { MockProvider } from '../../support/oidc/mock-provider.ts';
import { PROFILES } from '../../support/oidc/profiles.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { PATH } from './checkout.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

const SECTIONS = readPage('docs/providers.md').split('\n## ');
const server = await startLocalCluster(['--replicas=1']);
const { folder } = server;
let install: string;

const shell = (script: string, env?: object): Running =>
  launch(['bash', '-ec', script], folder, {
    PATH: join(folder, 'bin') + delimiter + PATH,
    KUBECONFIG: '.gunwale/operator.kubeconfig',
    ...env,
  });

beforeAll(async () => {
  symlinkSync('data', join(folder, '.gunwale'));
  mkdirSync(join(folder, 'bin'));
  install = /curl .*/
    .exec((await gunwale(['node', 'token', 'default'], folder).ended).stderr)![0]
    .replace('/usr/local/', '');
  await outputOf(
    shell(`${install} || exit; gunwale cluster create team
    kubectl create clusterrole login --verb=create --resource=clusters.tenancy.gunwale.dev/login
    kubectl create clusterrole list --verb=list --resource=clusters.tenancy.gunwale.dev
    for role in login list; do kubectl create clusterrolebinding $role --clusterrole=$role --group=system:authenticated; done`),
  );
});

afterAll(() => server.stop().then(server.remove));

test('the client is small, verified, and needs no other file', async () => {
  expect(statSync(join(folder, 'bin/gunwale')).size).toBeLessThan(5_000_000);
  await expect(outputOf(shell(install.replace(' && echo', ' && echo >>gunwale.cjs$&')))).rejects.toThrow('FAILED');
  await expect(outputOf(shell('gunwale start --port 0'))).rejects.toThrow('"start" needs the full package');
  expect(await outputOf(shell('gunwale node addons default'))).toMatch(/coredns/i);
});

test.each(Object.entries(PROFILES))('%s', async (name, profile) => {
  const provider = await MockProvider.start(profile);
  writeFileSync(join(folder, 'ca.pem'), provider.ca);
  const recipe = codeBlocksOf(SECTIONS.find((text) => text.startsWith(name))!)[0]!.text;
  const local = recipe.replace(
    /https:\/\/[\w.]+(\S*)/,
    `${new URL(provider.issuer).origin}$1 --oidc-ca-file ca.pem --reset-settings`,
  );
  await outputOf(
    shell(`${local}\n${/gunwale cluster kubeconfig[^>]*/.exec(recipe)![0]} --subdomain >subdomain.kubeconfig`),
  );

  const HOME = temporaryFolder();
  const asUser = (script: string, BROWSER = 'true'): Promise<string> => {
    const running = shell(script, { HOME, BROWSER, KUBECONFIG: 'team.kubeconfig' });
    createInterface(running.child.stderr!).on(
      'line',
      (line) => void provider.follow(line).then((page) => void (page && running.stop())),
    );
    return outputOf(running);
  };
  const editCache = (change: object): void => {
    for (const file of globSync(join(HOME, '.cache/gunwale/*/*.json')))
      writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...change }));
  };

  const { username, groups } = JSON.parse(await asUser('kubectl auth whoami -o json')).status.userInfo;
  expect(username).toMatch(/^(oidc:ann|ann@example.com)$/);
  expect(groups).toHaveLength({ 'Entra ID': 201, Google: 1 }[name] ?? 2);
  expect(await asUser('gunwale console --kubeconfig team.kubeconfig')).toContain('#/sign-in?cluster=team');

  editCache({ token: 'signed-by-a-replaced-key' });
  expect(await asUser('gunwale cluster list --kubeconfig subdomain.kubeconfig')).toContain('team');

  provider.grants.clear();
  editCache({ renewAt: 0 });
  expect(await asUser('kubectl auth whoami', '')).toContain(username);
  const withoutDisplay = ['Okta', 'Google'].includes(name) ? 'authorization_code' : 'device_code';
  expect(provider.issued.map((line) => line.split(':')[0])).toEqual([
    'authorization_code',
    'refresh_token',
    withoutDisplay,
  ]);
});
