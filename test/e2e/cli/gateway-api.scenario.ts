/** `--gateway-api` with Helm, which looks for the API at once. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, launch, outputOf } from './run.ts';

const CHART = {
  'Chart.yaml': 'apiVersion: v2\nname: route\nversion: 1.0.0\n',
  'templates/route.yaml': `{{- if not (.Capabilities.APIVersions.Has "gateway.networking.k8s.io/v1/HTTPRoute") }}
{{- fail "the API is missing" }}
{{- end }}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec: {parentRefs: [{name: gunwale}]}
`,
};
const FLAGS = ['--replicas=1'];

let local = await startLocalCluster(FLAGS);
afterAll(() => local.stop().then(local.remove));

const command = (...args: string[]): Promise<string> => outputOf(gunwale([...args, '--data=data'], local.folder));

function install(kubeconfig = join(local.folder, 'data/kubeconfig')): Promise<string> {
  return outputOf(launch([findHelm()!, 'install', 'web', '.'], temporaryFolder(CHART), { KUBECONFIG: kubeconfig }));
}

async function kubeconfigOf(name: string): Promise<string> {
  const file = join(local.folder, `${name}.kubeconfig`);
  writeFileSync(file, await command('cluster', 'kubeconfig', name));
  return file;
}

test('a dry run creates no CRD, and a start with the flag has them when it is ready', async () => {
  await local.stop();
  await command('start', '--port=0', '--gateway-api', '--dry-run');
  local = await startLocalCluster(FLAGS, local.folder);
  await expect(install()).rejects.toThrow('the API is missing');
  await local.stop();
  local = await startLocalCluster([...FLAGS, '--gateway-api'], local.folder);
  expect(await install()).toContain('STATUS: deployed');
});

test('a new cluster has them, also if it is restored from a snapshot without them', async () => {
  await command('cluster', 'create', 'new', '--gateway-api');
  expect(await install(await kubeconfigOf('new'))).toContain('STATUS: deployed');
  await command('cluster', 'create', 'plain');
  await command('snapshot', 'save', 'plain', 'plain.snapshot');
  await command('cluster', 'create', 'restored', '--gateway-api', '--from-snapshot=plain.snapshot');
  expect(await install(await kubeconfigOf('restored'))).toContain('STATUS: deployed');
});

test('gunwale run has them', async () => {
  const run = gunwale(['run', '--gateway-api', '--', findHelm()!, 'install', 'web', '.'], temporaryFolder(CHART));
  expect(await outputOf(run)).toContain('STATUS: deployed');
});
