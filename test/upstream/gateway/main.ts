// Runs the Gateway API's conformance tests against a new cluster, through a real agent, and compares with expected.ts.
// usage: network.sh node main.ts [FLAG]...
// Flags go to upstream's suite, such as --run-test=NAME or --debug. With any, the results are not compared.
import { join } from 'node:path';
import { GATEWAY_CLASS, GATEWAY_GROUP } from '../../../src/machinery/meta/gateway.ts';
import { Api, until } from '../../e2e/api.ts';
import { execute } from '../../runner/execute.ts';
import { finish, type Result } from '../../runner/result.ts';
import { gunwale, startAgent } from '../../support/agents.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { EXPECTED, LEFT_OUT } from './expected.ts';
import { Kubelet } from './kubelet.ts';
import { PROGRAM } from './suite.ts';
import { verdictOf } from './verdict.ts';

const NODE = 'one';
/** With the port of HTTPS, the edge's names and redirects are as on Cloudflare. */
const FLAGS = ['--port', '443', '--workload-controllers', '--ingress', 'public', '--gateway-api'];

async function run(resources: AsyncDisposableStack, flags: readonly string[]): Promise<Result> {
  const cluster = await startLocalCluster(FLAGS);
  resources.defer(() => cluster.stop().then(cluster.remove));
  const [data, { kubeconfig }] = [join(cluster.folder, 'data'), cluster.run()];
  const deployment = { operatorKubeconfig: join(data, 'operator.kubeconfig') };
  const token = await gunwale(deployment, 'node', 'token', 'default', '--node', NODE);
  if (token.code !== 0) throw new Error(token.stderr);
  await startAgent(resources, token.stdout.trim().split(' ').slice(1));

  const api = new Api(kubeconfig);
  const readClass = () => api.get(`/apis/${GATEWAY_GROUP}/v1/gatewayclasses/${GATEWAY_CLASS}`);
  await until(async () => (await readClass()).json?.status?.supportedFeatures, 'the features of the class');

  const end = new AbortController();
  const kubelet = new Kubelet(api, NODE).run(end.signal);
  const tests = execute(
    [
      PROGRAM,
      '-test.v',
      // These mostly wait, and Go would run only as many at once as there are cores.
      '-test.parallel=16',
      `--edge-ca=${join(data, 'pki/ca.crt')}`,
      `--gateway-class=${GATEWAY_CLASS}`,
      `--skip-tests=${Object.keys(LEFT_OUT)}`,
      '--cleanup-base-resources=false',
      ...flags,
    ],
    { env: { KUBECONFIG: kubeconfig } },
  ).finally(() => end.abort());
  // The tests end by their own timeouts if the kubelet fails, and then its error is thrown.
  await Promise.allSettled([tests, kubelet]);
  await kubelet;
  const outcome = verdictOf(await tests, flags.length === 0 ? { passes: EXPECTED, leftOut: LEFT_OUT } : undefined);
  if (outcome.failed > 0) console.error(`Output of the cluster:\n${cluster.output()}`);
  return outcome;
}

const resources = new AsyncDisposableStack();
finish(await run(resources, process.argv.slice(2)).finally(() => resources.disposeAsync()));
