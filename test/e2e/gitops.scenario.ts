/** Runs the commands of docs/gitops.md with real kubectl. */

import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../src/cli/shared/client.ts';
import { projectFile } from '../../src/local/project.ts';
import { shellWord } from '../../src/util/shell.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { codeBlocksOf, readPage } from '../support/markdown.ts';
import { launch, outputOf } from './cli/run.ts';

const GUNWALE = `gunwale() { ${[process.execPath, projectFile('src/cli/gunwale.mjs')].map(shellWord).join(' ')} "$@"; }`;

const CLUSTER_API = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'clusters.cluster.x-k8s.io' },
  spec: {
    group: 'cluster.x-k8s.io',
    scope: 'Namespaced',
    names: { kind: 'Cluster', plural: 'clusters' },
    versions: [{ name: 'v1beta2', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } }],
  },
};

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
  const [apply, update, argo, role, ...others] = codeBlocksOf(readPage('docs/gitops.md'));
  expect(others).toEqual([]);
  await run(`echo '${JSON.stringify(CLUSTER_API)}' | kubectl apply -f -
    kubectl wait --for=condition=Established crd/${CLUSTER_API.metadata.name}`);
  expect(await run(/^kubectl explain.*/m.exec(readPage('docs/clusters.md'))![0])).toContain('kubeconfigSecret');
  expect(await run(apply!.text)).toContain('namespace/web created');
  expect(await run(update!.text)).toBe('Cluster shop is updated.\n'.repeat(2));
  expect(await run('kubectl get secrets -o name')).toBe('');
  await expect(run('kubectl --kubeconfig shop.kubeconfig get --raw /clusters/shop/api')).rejects.toThrow('logged in');

  await run(argo!.text);
  const [{ data }] = JSON.parse(
    await run('kubectl get secrets -n argocd -l argocd.argoproj.io/secret-type=cluster -o json'),
  ).items;
  const { bearerToken, tlsClientConfig } = JSON.parse(atob(data.config));
  const target = {
    server: atob(data.server),
    authority: atob(tlsClientConfig.caData),
    authorization: `Bearer ${bearerToken}`,
  };
  expect(await new Client(target).json('GET', '/api/v1/namespaces/web')).toHaveProperty('kind', 'Namespace');

  await run(`${role!.text}
    kubectl create clusterrole creator --verb=create --resource=clusters.tenancy.gunwale.dev
    kubectl create clusterrolebinding creator --clusterrole=creator --user=ann@example.com`);
  const asOwner = apply!.text
    .replaceAll('shop', 'own')
    .replace('namespace: default', 'namespace: ann')
    .replaceAll(/kubectl (apply|wait|get)/g, '$& --as ann@example.com --namespace ann');
  expect(await run(asOwner)).toContain('namespace/web created');
}, 120_000);
