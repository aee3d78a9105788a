/** Runs the examples of docs/simulated-nodes.md, and a Helm rollback, on a local server. */
import { dirname, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch, outputOf } from './run.ts';

let local = await startLocalCluster(['--replicas=1', '--simulated-nodes=2', '--simulated-metrics']);
afterAll(() => local.stop().then(local.remove));

const exampleOf = (heading: string): string =>
  codeBlocksOf(readPage('docs/simulated-nodes.md').split(`## ${heading}\n`)[1]!)[0]!.text;

function shell(script: string, files: Record<string, string> = {}): Promise<string> {
  const env = {
    KUBECONFIG: join(local.folder, 'data/kubeconfig'),
    PATH: `${process.env.PATH}:${dirname(findHelm()!)}`,
  };
  return outputOf(launch(['sh', '-ec', script], temporaryFolder(files), env));
}

test('the Job fails twice, and then succeeds', async () => {
  const script = `kubectl apply -f job.yaml
    kubectl wait job flaky --for=condition=Complete --timeout=3m
    kubectl get pods -l job-name=flaky -o 'jsonpath={..exitCode}' --sort-by=.metadata.creationTimestamp`;
  expect(await shell(script, { 'job.yaml': exampleOf('Choose a failure') })).toMatch(/\n42 42 0$/);
});

test('the autoscaler settles at eight pods', async () => {
  const output = await shell(`${exampleOf('Test an autoscaler')}\nkubectl top nodes\nkubectl get podmetrics`);
  expect(output.match(/^web-\S+ +250m +1Mi *$/gm)).toHaveLength(8);
  expect(output.match(/^simulated-\d +\d+m +\d+%/gm)).toHaveLength(2);
  expect(output).toMatch(/^NAME +CPU +MEMORY +WINDOW$/m);
});

test('three pods take turns with two GPUs', async () => {
  const script = `kubectl apply -f gpus.yaml
    kubectl wait job train --for=condition=Complete --timeout=3m
    kubectl get events --field-selector reason=FailedScheduling
    kubectl get pods -l job-name=train -o 'jsonpath={..spec.nodeName}'`;
  const output = await shell(script, { 'gpus.yaml': exampleOf('Test GPU scheduling') });
  expect(output).toMatch(/2 cannot allocate all claims.*\nsimulated-0 simulated-0 simulated-0$/s);
});

test('Helm rolls an upgrade back whose image cannot be pulled', async () => {
  const script = `helm create shop
    helm install shop ./shop --wait --timeout 1m
    ! helm upgrade shop ./shop --rollback-on-failure --timeout 10s --set-json 'podAnnotations={"gunwale.dev/simulate":"fail-pull"}'
    helm history shop
    kubectl get events --field-selector reason=Failed`;
  expect(await shell(script)).toMatch(/^2 .*\tfailed .*^3 .*\tdeployed .*Rollback to 1.*Error: ImagePullBackOff/ms);
});

test('a start without the flag says that the nodes are stopped, and one with it resumes them', async () => {
  const restart = async (...flags: string[]): Promise<void> => {
    await local.stop();
    local = await startLocalCluster(flags, local.folder);
  };
  const untilReady = () => shell('kubectl wait --for=condition=Ready pod/kept node/simulated-0');
  await shell('kubectl run kept --image=example.com/web');
  await untilReady();
  await restart();
  await shell(`kubectl wait --for=condition=Ready=Unknown nodes --all
    kubectl wait --for=condition=Ready=False pod/kept`);
  expect(local.output()).toMatch(/2 simulated nodes are stopped.* start with --simulated-nodes 2\./);
  await restart('--simulated-nodes=2');
  expect((await untilReady()).match(/condition met/g)).toHaveLength(2);
});
