/** `gunwale/testing` in this checkout. testing-runners.slow.ts has the packed package. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { attachCluster, type Cluster, type ClusterOptions, startCluster } from 'gunwale/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { makeAuthority } from '../../../src/apiserver/tenants/pki.ts';
import { makeServer } from '../../../src/local/pki/certificates.ts';
import { projectFile } from '../../../src/local/project.ts';
import type { RunFile } from '../../support/local-cluster.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { Api, type Tree } from '../api.ts';
import { kubectlIn, PATH } from './checkout.ts';
import { expectNoTrace } from './leftovers.ts';
import { launch, listen, outputOf, type Running } from './run.ts';

const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const apiOf = ({ kubeconfig }: Cluster): Api => new Api(kubeconfig);

async function add(cluster: Cluster, name: string): Promise<void> {
  expect((await apiOf(cluster).post(CONFIG_MAPS, { metadata: { name, labels: { test: '' } } })).code).toBe(201);
}

async function namesIn(cluster: Cluster): Promise<string[]> {
  const { json } = await apiOf(cluster).get(`${CONFIG_MAPS}?labelSelector=test`);
  return json.items.map(({ metadata }: Tree) => metadata.name);
}

describe('clones', () => {
  let prepared: Cluster;
  beforeAll(async () => {
    prepared = await startCluster({ simulatedNodes: 2, kubernetesVersion: '1.37', serviceNodePortRange: '100-101' });
    await add(prepared, 'prepared');
  });
  afterAll(() => prepared.stop());

  test('are independent, also when made at once or from a clone that is stopping', async () => {
    const [a, b] = await Promise.all([prepared.clone(), prepared.clone()]);
    await Promise.all([add(a, 'a'), add(b, 'b')]);
    const [ofA] = await Promise.all([a.clone(), a.stop(), a.stop()]);
    expect(await Promise.all([prepared, b, ofA].map(namesIn))).toEqual([
      ['prepared'],
      ['b', 'prepared'],
      ['a', 'prepared'],
    ]);
    expect(existsSync(a.kubeconfig)).toBe(false);
    await expect(fetch(a.url)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
    await expect(a.clone()).rejects.toThrow('The cluster was stopped.');
    await Promise.all([b.stop(), ofA.stop()]);
  });

  test("have their own address after kubectl has rewritten their source's kubeconfig", async () => {
    const original = readFileSync(prepared.kubeconfig);
    onTestFinished(() => writeFileSync(prepared.kubeconfig, original));
    await kubectlIn(temporaryFolder(), prepared.kubeconfig, 'config', 'set-context', '--current', '--namespace=shop');
    await using clone = await prepared.clone();
    const view = ['config', 'view', '-o=jsonpath={.clusters[0].cluster.server}'];
    expect(await kubectlIn(temporaryFolder(), clone.kubeconfig, ...view)).toBe(clone.url);
  });

  test('keep the version, options and controllers, and are not throttled', async () => {
    await using clone = await prepared.clone();
    const kubectl = (...args: string[]): Promise<string> => kubectlIn(temporaryFolder(), clone.kubeconfig, ...args);
    expect((await apiOf(clone).get('/version')).json.minor).toBe('37');
    expect(await kubectl('create', 'service', 'nodeport', 'web', '--tcp=80', '-o=jsonpath={..nodePort}')).toMatch(
      /^10.$/,
    );
    await kubectl('create', 'deployment', 'web', '--image=web', '--replicas=3');
    expect(await kubectl('rollout', 'status', 'deployment/web', '--timeout=2m')).toContain('successfully');
    const operator = join(dirname(prepared.kubeconfig), 'operator.kubeconfig');
    const limits = ['get', 'clusters', '-o=jsonpath={..limits.requestsPerSecond} {..limits.controllerWritesPerHour}'];
    expect(await kubectlIn(temporaryFolder(), operator, ...limits)).toBe('1000000 1000000000');
  });

  test("call their source's webhook on loopback", async () => {
    const ca = await makeAuthority();
    const webhook = createServer(await makeServer(ca, ['localhost']), async (request, response) => {
      const review: Tree = await json(request);
      const verdict = { uid: review.request.uid, allowed: false, status: { message: 'not today' } };
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ ...review, response: verdict }));
    });
    onTestFinished(() => void webhook.close());
    const hook = {
      name: 'deny.example.com',
      clientConfig: { url: `https://localhost:${await listen(webhook)}/`, caBundle: btoa(ca.cert) },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'], operations: ['CREATE'] }],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    };
    await using source = await prepared.clone();
    const configurations = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
    await apiOf(source).post(configurations, { metadata: { name: 'deny' }, webhooks: [hook] });
    await using clone = await source.clone();
    const { json: status } = await apiOf(clone).post('/api/v1/namespaces/default/secrets', { metadata: { name: 'a' } });
    expect(status.message).toContain('denied the request: not today');
  });

  test("keep every object, also a test's own node and bootstrap token", async () => {
    await using source = await prepared.clone();
    const created = {
      '/api/v1/nodes': {},
      '/api/v1/namespaces/default/pods': { spec: { nodeName: 'own', containers: [{ name: 'c', image: 'i' }] } },
      '/api/v1/namespaces/kube-system/secrets': { type: 'bootstrap.kubernetes.io/token', data: { a: 'YQ==' } },
    };
    for (const [path, object] of Object.entries(created))
      await apiOf(source).post(path, { metadata: { name: 'own' }, ...object });
    await using clone = await source.clone();
    for (const [path, json] of Object.entries(created))
      expect(await apiOf(clone).get(`${path}/own`)).toMatchObject({ code: 200, json });
  });

  test('can be taken through a handle, and end with the attachment', async () => {
    const attached = await attachCluster(prepared.handle);
    const clone = await attached.clone();
    await add(clone, 'own');
    expect(await Promise.all([attached, await attachCluster(clone.handle)].map(namesIn))).toEqual([
      ['prepared'],
      ['own', 'prepared'],
    ]);
    await attached.stop();
    expect([existsSync(clone.kubeconfig), await namesIn(prepared)]).toEqual([false, ['prepared']]);
    for (const handle of [clone.handle, prepared.kubeconfig])
      await expect(attachCluster(handle)).rejects.toThrow('is not the handle of a running cluster');
    await expect(attachCluster(undefined)).rejects.toThrow('global setup');
  });

  test.each(['', "process.kill(process.pid, 'SIGKILL')"])('end with an attached process: %s', async (end) => {
    const script = `require(process.argv[1]).attachCluster(process.argv[2]).then((one) => one.clone()).then((clone) => { fs.writeSync(1, clone.kubeconfig); ${end} })`;
    const { stdout } = await launch(
      ['node', '-e', script, projectFile('build/testing.cjs'), prepared.handle],
      temporaryFolder(),
      { PATH },
    ).ended;
    expect(stdout).toMatch(/clone-\w+\.kubeconfig$/);
    await expect.poll(() => existsSync(stdout), { timeout: 60_000 }).toBe(false);
  });

  test("are refused without the handle's secret", async () => {
    const { port } = JSON.parse(readFileSync(prepared.handle, 'utf8'));
    expect(await text(connect(port, '127.0.0.1').end(`${'0'.repeat(64)}{"id":1,"method":"attach"}\n`))).toBe('');
  });

  test('end with their cluster, also half-way', async () => {
    const clone = await prepared.clone();
    const unfinished = expect(prepared.clone()).rejects.toThrow('The cluster was stopped.');
    await Promise.all([prepared.stop(), prepared.stop(), clone.stop(), unfinished]);
    expect(existsSync(dirname(clone.kubeconfig))).toBe(false);
  });
});

test.each([
  [{ simulatedNodes: -1 }, 'invalid argument "-1" for --simulated-nodes: must be a whole number from 0 to 1000.'],
  [{ workers: 1 }, 'Unknown option "workers"'],
  [{ nodes: 1 }, 'Nodes need a container engine'],
  [{ port: Number.NaN }, 'The option port must be a string, a finite number'],
  [['--port=1'], 'must be an object'],
])('%j is refused with its cause', async (options, cause) => {
  await expect(startCluster(options as ClusterOptions)).rejects.toThrow(cause);
});

describe('a test process', () => {
  /** Runs in the machine's own Node.js, in an empty folder that is also the temporary one. */
  function run(body: string): Running & { folder: string } {
    const folder = temporaryFolder();
    const script = `const { startCluster } = require(process.argv[1]); (async () => { ${body} })()`;
    const command = ['node', '-e', script, projectFile('build/testing.cjs')];
    return { ...launch(command, folder, { PATH, TMPDIR: folder }), folder };
  }

  test('that forgets to stop ends, and leaves only a data folder of its own, without clones', async () => {
    const data = join(temporaryFolder(), 'data');
    const kept = `startCluster({ data: ${JSON.stringify(data)}, replicas: 1 })`;
    const running = run(`const [kept] = await Promise.all([${kept}, startCluster()]); await kept.clone();`);
    await outputOf(running);
    await expectNoTrace(running.folder);
    await using _ = await startCluster({ data });
    const names = await kubectlIn(temporaryFolder(), join(data, 'operator.kubeconfig'), 'get', 'clusters', '-o=name');
    expect(names).toContain('/default');
    expect(names).not.toContain('clone');
  });

  // As Jest does with the cluster of its globalSetup.
  test('that ends together with an attachment reports no error', async () => {
    const running = run(`const attached = await require(process.argv[1]).attachCluster((await startCluster()).handle);
      await Promise.all([attached.clone(), attached.clone()]);`);
    expect(await running.ended).toEqual({ code: 0, stdout: '', stderr: '' });
    await expectNoTrace(running.folder);
  });

  test('whose group is killed leaves nothing', async () => {
    const { child, printed, folder } = run(`await startCluster(); console.log('up'); setInterval(() => {}, 1000);`);
    await printed('up\n');
    process.kill(-child.pid!, 'SIGKILL');
    await expectNoTrace(folder);
  });

  test('that is killed during the start leaves nothing', async () => {
    const { child, folder } = run('await startCluster();');
    await expect.poll(() => readdirSync(folder), { interval: 5, timeout: 60_000 }).not.toEqual([]);
    child.kill('SIGKILL');
    await expectNoTrace(folder);
  });

  test('learns that the server was killed', async () => {
    await using cluster = await startCluster();
    const { launcher } = JSON.parse(readFileSync(join(dirname(cluster.kubeconfig), 'run.json'), 'utf8')) as RunFile;
    process.kill(launcher, 'SIGKILL');
    await expect(cluster.clone()).rejects.toThrow("The cluster's process has ended (SIGKILL).");
    await expect.poll(() => existsSync(cluster.kubeconfig), { timeout: 60_000 }).toBe(false);
  });
});
