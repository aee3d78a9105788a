// Runs one upstream suite against a new cluster. run.ts builds what it needs and provides the network namespace.
// usage: driver.ts kubectl|e2e|e2e-builtin|e2e-beyond [CHOICE]
import { createPrivateKey, type JsonWebKeyInput } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RELEASE } from '../reference/release.ts';
import { execute } from '../runner/execute.ts';
import { finish, type Result, result } from '../runner/result.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { kubernetesSource } from './programs.ts';

const here = import.meta.dirname;

/** Functions of the kubectl suite that touch most of the API in little time; `kubectl=all` runs every expected pass. */
const BRIEF = [
  ...['run_clusterroles_tests', 'run_crd_tests', 'run_kubectl_server_side_apply_tests', 'run_kubectl_get_tests'],
  ...['run_secrets_test', 'run_service_tests', 'run_job_tests', 'run_rc_tests', 'run_persistent_volumes_tests'],
  ...['run_pod_tests', 'run_kubectl_events_tests', 'run_template_output_tests', 'run_certificates_tests'],
  ...['run_retrieve_multiple_tests', 'run_kubectl_explain_tests', 'run_kubectl_debug_tests', 'run_nodes_tests'],
];

/** Runs a script whose output names what passed. Whatever it does not name has failed. */
async function run(args: string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  return (await execute(['bash', ...args], { env })).stdout;
}

async function kubectlSuite(cluster: StartedCluster, chosen: string): Promise<Result> {
  const listed = readFileSync(join(here, 'kubectl/expected-passes.txt'), 'utf8').trim().split('\n');
  const expected = listed.filter((line) => !line.startsWith('#'));
  const functions = chosen === 'all' ? expected : chosen === '' ? BRIEF : chosen.split(',');
  const args = [join(here, 'kubectl/run.sh'), '--with-controllers', cluster.run().kubeconfig, ...functions];
  const passed = (await run(args)).match(/^pass /gm)?.length ?? 0;
  return result({ passed, failed: functions.length - passed });
}

/** kube-controller-manager signs tokens with the cluster's own key. */
function serviceAccountKey({ folder }: StartedCluster): string {
  const keys = JSON.parse(readFileSync(join(folder, 'data/pki/service-account.json'), 'utf8')) as {
    privateJwk: JsonWebKeyInput['key'];
  }[];
  const key = createPrivateKey({ key: keys[0]!.privateJwk, format: 'jwk' });
  const path = join(folder, 'service-account.key');
  writeFileSync(path, key.export({ type: 'pkcs1', format: 'pem' }), { mode: 0o600 });
  return path;
}

async function endToEndSuite(cluster: StartedCluster, focus: string, options: string[] = []): Promise<Result> {
  const args = [join(here, 'e2e/run.sh'), ...options, cluster.run().kubeconfig, ...(focus === '' ? [] : [focus])];
  const output = await run(args, { SERVICE_ACCOUNT_KEY: serviceAccountKey(cluster) });
  const [, passed, total] = /^passed (\d+) of (\d+) /m.exec(output) ?? ['', '0', '1'];
  return result({ passed: Number(passed), failed: Number(total) - Number(passed) });
}

/** What the suites expect of a server: the real controllers beside it, their token and their client CA. */
function flagsOf(folder: string): string[] {
  const authority = join(kubernetesSource(), 'hack/testdata/ca/ca.crt');
  const tokens = join(folder, 'tokens.csv');
  writeFileSync(tokens, 'admin-token,admin,,"system:masters"\n', { mode: 0o600 });
  return ['--control-loops', 'none', '--token-auth-file', tokens, '--client-ca-file', authority];
}

const known: Readonly<Record<string, typeof kubectlSuite>> = {
  kubectl: kubectlSuite,
  e2e: endToEndSuite,
  'e2e-builtin': (cluster, focus) => endToEndSuite(cluster, focus, ['--no-controllers']),
  'e2e-beyond': (cluster, focus) =>
    endToEndSuite(cluster, focus, [
      '--no-controllers',
      '--beyond-conformance',
      '--tests',
      join(here, 'e2e/expected-passes-beyond.txt'),
    ]),
};

const [name = '', choice = ''] = process.argv.slice(2);
const suite = known[name];
if (suite === undefined) throw new Error(`Unknown suite ${name}.`);
const folder = mkdtempSync(join(tmpdir(), 'gunwale-suite-'));
const flags = name.startsWith('e2e-') ? ['--workload-controllers'] : flagsOf(folder);
const cluster = await startLocalCluster([`--kubernetes-version=${RELEASE}`, ...flags], folder);
try {
  finish(await suite(cluster, choice));
} finally {
  await cluster.stop();
  cluster.remove();
}
