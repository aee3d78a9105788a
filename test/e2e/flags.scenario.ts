import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { Api } from './api.ts';
import { kubectlIn } from './cli/checkout.ts';
import { gunwale, outputOf } from './cli/run.ts';

async function start(line: string, files: Record<string, string>): Promise<StartedCluster> {
  const folder = temporaryFolder(files);
  const server = await startLocalCluster(
    line.split(/\s+/).map((arg) => arg.replace('PKI', folder)),
    folder,
  );
  onTestFinished(async () => void (await server.stop()));
  return server;
}

test('each cluster follows its own flags', async () => {
  const { folder, run } = await start(
    '--allow_privileged=F --disable-admission-plugins=ServiceAccount --cors-allowed-origins=//a.example$ --request-timeout 5m --audit-policy-file=PKI/policy --audit-log-path=PKI/new/log --audit-log-mode=blocking-strict',
    { policy: 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata, verbs: [create]}]' },
  );
  const cli = (line: string): Promise<string> => outputOf(gunwale([...line.split(' '), '--data=data'], folder));
  const privilegedPod = (kubeconfig: string): Promise<string> =>
    kubectlIn(folder, kubeconfig, 'run', 'p', '--image=i', '--privileged', '--dry-run=server');
  await expect(privilegedPod('data/kubeconfig')).rejects.toThrow('disallowed by cluster policy');
  expect(readFileSync(join(folder, 'new/log'), 'utf8')).toContain('"code":422');
  const preflight = await new Api(run().kubeconfig).send('OPTIONS', '/api', {
    headers: { origin: 'https://a.example' },
  });
  expect([preflight.code, preflight.headers['access-control-allow-origin']]).toEqual([204, 'https://a.example']);

  await cli('cluster create --anonymous-auth a --disable-admission-plugins=ServiceAccount -v2');
  writeFileSync(join(folder, 'a'), await cli('cluster kubeconfig a'));
  expect(await privilegedPod('a')).toContain('pod/p created');
  await cli('cluster update a --allow-privileged=0');
  await expect(privilegedPod('a')).rejects.toThrow('disallowed by cluster policy');
});
