/** Runs the commands of docs/gitops.md with real kubectl. */
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { projectFile } from '../../src/local/project.ts';
import { shellWord } from '../../src/util/shell.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { codeBlocksOf, readPage } from '../support/markdown.ts';
import { launch, outputOf } from './cli/run.ts';

const GUNWALE = `gunwale() { ${[process.execPath, projectFile('src/cli/gunwale.mjs')].map(shellWord).join(' ')} "$@"; }`;

test('one manifest gives a usable cluster, and removing the field ends the access', async () => {
  const server = await startLocalCluster([]);
  onTestFinished(() => server.stop().then(server.remove));
  symlinkSync('data', join(server.folder, '.gunwale'));
  const run = (script: string): Promise<string> =>
    outputOf(
      launch(['bash', '-eo', 'pipefail', '-c', `${GUNWALE}\n${script}`], server.folder, {
        KUBECONFIG: '.gunwale/operator.kubeconfig',
      }),
    );
  const [apply, update, role, ...others] = codeBlocksOf(readPage('docs/gitops.md'));
  expect(others).toEqual([]);
  expect(await run(apply!.text)).toContain('namespace/web created');
  expect(await run(update!.text)).toBe('Cluster shop is updated.\n'.repeat(2));
  expect(await run('kubectl get secrets -o name')).toBe('');
  await expect(run('kubectl --kubeconfig shop.kubeconfig get --raw /clusters/shop/api')).rejects.toThrow('logged in');

  await run(`${role!.text}
    kubectl create clusterrole creator --verb=create --resource=clusters.tenancy.gunwale.dev
    kubectl create clusterrolebinding creator --clusterrole=creator --user=ann@example.com`);
  const asOwner = apply!.text
    .replaceAll('shop', 'own')
    .replace('namespace: default', 'namespace: ann')
    .replaceAll(/kubectl (apply|wait|get)/g, '$& --as ann@example.com --namespace ann');
  expect(await run(asOwner)).toContain('namespace/web created');
}, 120_000);
