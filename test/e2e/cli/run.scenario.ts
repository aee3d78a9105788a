import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout } from './checkout.ts';
import { expectNoTrace } from './leftovers.ts';
import { gunwale, launch, listen, outputOf, type Running } from './run.ts';

/** Runs in an empty folder that is also the temporary one and holds the home folder. */
function run(...args: string[]): Running & { folder: string } {
  const folder = temporaryFolder();
  return { ...gunwale(['run', ...args], folder, { TMPDIR: folder }), folder };
}

test('the command gets the cluster, its arguments and stdout, and sets the exit code', async () => {
  const script = 'kubectl get namespace default -o name --kubeconfig "$KUBECONFIG"; echo "$@"; sleep 600 & exit 7';
  const { ended, folder } = run('--event-ttl=2h', '--', 'sh', '-c', script, 'sh', '--help', '--', 'a b');
  expect(await ended).toMatchObject({ code: 7, stdout: 'namespace/default\n--help -- a b\n' });
  await expectNoTrace(folder);
});

test.each([
  ['SIGINT', 130],
  ['SIGTERM', 143],
  ['SIGKILL', null],
] as const)('%s ends the command and its children, and leaves nothing', async (signal, code) => {
  // The launcher proxies this request, so by then it has passed the command's process id to its reaper.
  const request = 'kubectl get --raw /version --kubeconfig "$KUBECONFIG" >/dev/null';
  const { child, printed, ended, folder } = run('--', 'sh', '-c', `${request}; echo up; sleep 600; echo continued`);
  await printed('up\n');
  child.kill(signal);
  expect(await ended).toMatchObject({ code, stdout: 'up\n' });
  await expectNoTrace(folder);
});

test.each([
  ['app:1', /^Simulated: .*\n$/],
  ['app:', /^Not ready: Deployment default\/web \(0 of 3 ready\)\n {2}InvalidImageName: .*\nSimulated: .*\n$/],
])('a command that deploys %s and ends at once gets its report, and keeps its exit code', async (image, report) => {
  const { ended } = run(
    '--simulated-nodes=1',
    '--',
    'kubectl',
    'create',
    'deployment',
    'web',
    '--replicas=3',
    `--image=${image}`,
  );
  expect(await ended).toEqual({
    code: 0,
    stdout: 'deployment.apps/web created\n',
    stderr: expect.stringMatching(report),
  });
});

test('without the workload controllers, the report has only the URLs of Ingresses', async () => {
  const script =
    'kubectl create deployment web --image=app; kubectl expose deployment web --port=80; kubectl create ingress web --class=gunwale --rule=a.test/=web:80';
  expect(await run('--ingress=public', '--', 'sh', '-ec', script).ended).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^Ingress default\/web \(a\.test\): https:\/\/web-\S+\.localhost:\d+\/\n$/),
  });
});

test('the cluster outlasts a command that handles the signal', async () => {
  const cleanUp = 'kubectl get namespace default -o name --kubeconfig "$KUBECONFIG"; exit 5';
  const { printed, stop } = run('--', 'sh', '-c', `trap '${cleanUp}' INT; echo up; sleep 600 & wait`);
  await printed('up\n');
  expect(await stop()).toMatchObject({ code: 5, stdout: 'up\nnamespace/default\n' });
});

test('a signal during the start does not run the command', async () => {
  const { ended, child, folder } = run('--', 'echo', 'ran');
  await expect.poll(() => readdirSync(folder), { interval: 5, timeout: 60_000 }).not.toEqual([]);
  child.kill('SIGTERM');
  expect(await ended).toMatchObject({ code: 143, stdout: '' });
  await expectNoTrace(folder);
});

test.each([
  [['--', 'no-such-command'], 127, 'gunwale: no-such-command: command not found\n'],
  [['--', '/'], 126, 'gunwale: /: cannot be executed (EACCES)\n'],
  [['kubectl', 'version'], 1, 'gunwale: Give a command after --'],
  [['--prot=1', '--', 'true'], 1, 'gunwale: Unknown argument --prot'],
  [['--token-auth-file=missing', '--', 'true'], 1, 'missing'],
])('%j fails and leaves nothing', async (args, code, message) => {
  const { ended, folder } = run(...args);
  expect(await ended).toEqual({ code, stdout: '', stderr: expect.stringContaining(message) });
  await expectNoTrace(folder);
});

test('the simulated nodes are Ready when the command starts, and a blocking webhook is named once', async () => {
  const webhook = {
    name: 'inject.example.com',
    clientConfig: { url: 'https://244.0.0.2/' },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE'] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
  const type = { apiVersion: 'admissionregistration.k8s.io/v1', kind: 'MutatingWebhookConfiguration' };
  const script = `
    kubectl wait --for=condition=Ready nodes --all --timeout=0 -o name --kubeconfig "$KUBECONFIG"
    echo '${JSON.stringify({ ...type, metadata: { name: 'inject' }, webhooks: [webhook] })}' |
      kubectl create --validate=false -f - --kubeconfig "$KUBECONFIG"
    kubectl create deployment web --image=web --kubeconfig "$KUBECONFIG"
    kubectl wait --for=condition=ReplicaFailure deployment/web --kubeconfig "$KUBECONFIG"`;
  const { code, stdout, stderr } = await run('--simulated-nodes=20', '--', 'sh', '-ec', script).ended;
  expect([code, stdout.match(/^node/gm)?.length], stderr).toEqual([0, 20]);
  expect(stderr.match(/inject\.example\.com .* --skip-simulated-webhooks/g)).toHaveLength(1);
});

test('a port that is taken fails the start', async () => {
  const server = createServer();
  onTestFinished(() => void server.close());
  const { ended, folder } = run(`--port=${await listen(server)}`, '--', 'echo', 'ran');
  expect(await ended).toEqual({ code: 1, stdout: '', stderr: expect.stringContaining('is taken') });
  await expectNoTrace(folder);
});

test('a folder given with --data is kept', async () => {
  const data = join(temporaryFolder(), 'data');
  await outputOf(run('--data', data, '--', 'true'));
  expect(JSON.parse(readFileSync(join(data, 'cluster.json'), 'utf8')).replicas).toBe(3);
});

test('in a new checkout with quotes in its path, runs side by side build once, and launchers work', async () => {
  const checkout = join(temporaryFolder(), `it's a "checkout"`);
  copyCheckout(checkout);
  expect(existsSync(join(checkout, 'build'))).toBe(false);
  // Each waits until both clusters are up.
  const script = `kubectl create namespace same --kubeconfig "$KUBECONFIG"; touch "$1"; until [ -e a -a -e b ]; do sleep 0.1; done`;
  const runs = ['a', 'b'].map((name) =>
    launch([process.execPath, 'src/cli/gunwale.mjs', 'run', '--', 'sh', '-c', script, 'sh', name], checkout),
  );
  onTestFinished(async () => void (await Promise.all(runs.map(({ stop }) => stop()))));
  expect(await Promise.all(runs.map(outputOf))).toEqual(Array(2).fill('namespace/same created\n'));
  const outcomes = await Promise.all(runs.map(({ ended }) => ended));
  expect(outcomes.filter(({ stderr }) => stderr.includes('Building'))).toHaveLength(1);

  await outputOf(launch([process.execPath, 'src/cli/gunwale.mjs', 'envtest', 'assets'], checkout));
  expect(await outputOf(launch(['assets/kube-apiserver', '--version'], checkout))).toContain('Kubernetes v1.36');
});
