/** `--add-context` with the real kubectl, which also rewrites the file in between. */

import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, launch, outputOf, type Running } from './run.ts';

const MINE = `apiVersion: v1
kind: Config
# Mine.
clusters:
- name: prod
  cluster: {server: "https://127.0.0.1:1"}
contexts:
- name: prod
  context: {cluster: prod}
current-context: prod
`;

test('contexts follow their clusters from the start to the deletion', async () => {
  const folder = temporaryFolder({ first: MINE, second: MINE.replaceAll('prod', 'test') });
  const env = { KUBECONFIG: ['absent', '', 'first', 'second', 'first'].join(delimiter) };
  const command = (line: string): Running => gunwale(line.split(' '), folder, env);
  const ok = (line: string): Promise<string> => outputOf(command(line));
  const kubectl = async (line: string): Promise<string> =>
    (await outputOf(launch(['kubectl', ...line.split(' ')], folder, env))).trim();
  const whoami = (context: string): Promise<string> =>
    kubectl(`--context=${context} auth whoami -o jsonpath={.status.userInfo.username}`);
  const start = async (flags: string): Promise<Running> => {
    const server = command(`start --replicas=1 --port=0${flags}`);
    onTestFinished(async () => void (await server.stop()));
    await server.printed('kubectl get namespaces');
    return server;
  };

  expect(await command('start --port=0 --add-context --context-name=test').ended).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('that Gunwale did not add'),
  });
  const server = await start(' --add-context');
  expect(await server.printed('kubectl now uses it')).not.toContain('export KUBECONFIG');
  expect(await kubectl('get namespace default -o name')).toBe('namespace/default');

  expect((await command('cluster create shop --add-context --context-name=prod').ended).code).toBe(1);
  expect((await command('cluster create shop --add-context --no-wait').ended).code).toBe(1);
  await ok('cluster create shop --add-context --dry-run');
  expect(await kubectl('config current-context')).toBe('gunwale-default');
  const created = await ok('cluster create shop --add-context -o yaml');
  expect(parse(created)).toMatchObject({ kind: 'Cluster', metadata: { name: 'shop' } });
  expect(await kubectl('config current-context')).toBe('gunwale-shop');
  expect(await ok('cluster kubeconfig shop --user=ann --add-context')).toBe('');
  expect(readFileSync(join(folder, 'first'), 'utf8')).toContain('# Mine.');
  await ok('doctor --only=readiness --kubeconfig=first');

  await kubectl('config set-context gunwale-shop --namespace=web');
  await kubectl('config rename-context ann@gunwale-shop ann');
  await server.stop();
  await start('');
  expect([await whoami('gunwale-default'), await whoami('ann')]).toEqual(['kubernetes-admin', 'ann']);
  await ok('cluster kubeconfig shop --add-context');
  expect(await kubectl('config view --minify -o jsonpath={..namespace}')).toBe('web');
  const yaml = await ok('cluster get shop -o yaml');
  expect(yaml.trim()).toBe(
    await kubectl('--kubeconfig=.gunwale/operator.kubeconfig get cluster shop -o yaml --show-managed-fields'),
  );

  await ok('cluster delete shop');
  const { items } = parse(await ok('context list -o yaml'));
  expect(items).toMatchObject([{ name: 'gunwale-default', cluster: 'default', current: false }]);
  await kubectl('config use-context gunwale-default');
  expect(await ok('context remove gunwale-default')).toContain('The current context is now prod.');
  expect(await kubectl('config view')).not.toContain('gunwale');
  expect(readFileSync(join(folder, 'second'), 'utf8')).toBe(MINE.replaceAll('prod', 'test'));
});

test('commands that run at once lose no change', async () => {
  const names = ['a', 'b', 'c', 'd'];
  const extensions = [{ name: 'gunwale.dev/context', extension: { cluster: 'shop', url: 'https://127.0.0.1:1' } }];
  const contexts = names.map((name) => ({ name, context: { extensions } }));
  const folder = temporaryFolder({ '.home/.kube/config': JSON.stringify({ contexts }) });
  await Promise.all(names.map((name) => outputOf(gunwale(['context', 'remove', name], folder))));
  expect(JSON.parse(readFileSync(join(folder, '.home/.kube/config'), 'utf8'))).toEqual({ contexts: [] });
});
