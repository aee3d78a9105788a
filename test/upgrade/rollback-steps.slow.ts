/** The changelog's steps for each rollback, and the commands that the check prints, run as they are written. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { projectFile } from '../../src/local/project.ts';
import { ROUTE_REPORT_PATH } from '../../src/machinery/meta/gateway.ts';
import { shellWord } from '../../src/util/shell.ts';
import { connectionOf, type Tree } from '../e2e/api.ts';
import { launch, outputOf, type Running } from '../e2e/cli/run.ts';
import { startRig } from '../edge/rig/rig.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { httpRoute } from '../support/bare-routes.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { openZone } from '../support/cloudflare/zone.ts';
import { backend, createIngress, Visitor } from '../support/ingress.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { codeBlocksOf } from '../support/markdown.ts';
import { RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { breakEngines, ClusterApi, CORE, clientOf, create, populate, workload } from './support.ts';

interface Deployment {
  operatorKubeconfig: string;
  /** For one that has no data folder. */
  rootKey?: string;
  /** Runs `gunwale start` or `gunwale deploy` of the project in `root`. */
  switchTo(root: string, ...flags: string[]): Promise<void>;
}

const WEB = '/apis/apps/v1/namespaces/kept/deployments/web';
const TIMEOUT = { timeout: 1_200_000 };
const commandOf = (root: string): string => join(root, 'src/cli/gunwale.mjs');
const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 90_000, interval: 250 });

breakEngines();

async function startLocally(): Promise<Deployment> {
  let server = await startLocalCluster([]);
  onTestFinished(async () => {
    await server.stop();
    server.remove();
  });
  const { folder } = server;
  const port = String(server.run().port);
  return {
    operatorKubeconfig: join(folder, 'data/operator.kubeconfig'),
    async switchTo(root, ...flags) {
      await server.stop();
      server = await startLocalCluster(['--port', port, ...flags], folder, root);
    },
  };
}

/** Deploys go to a mock of Cloudflare's API, which runs each upload on the rig. */
async function startOnRig(): Promise<Deployment> {
  const [folder, cloudflare] = [temporaryFolder(), new MockCloudflare()];
  const rig = await startRig({ rtt: 20, ingressDomain: 'ingress.localhost' });
  const bindings = Object.entries(rig.bindings).map(([name, text]) => ({ name, type: 'secret_text', text }));
  bindings.find(({ name }) => name === 'GUNWALE_PLACEMENT')!.type = 'plain_text';
  Object.assign(cloudflare, { rig, bindings });
  const zone = await openZone(join(folder, 'zone'), () => rig);
  onTestFinished(async () => {
    zone.close();
    await cloudflare.close();
  });
  const env = { ...zone.env, ...(await cloudflare.listen()), CI: 'true', GUNWALE_ROOT_KEY: rig.rootKey };
  return {
    operatorKubeconfig: rig.operatorKubeconfig,
    rootKey: rig.rootKey,
    async switchTo(root, ...flags) {
      await outputOf(launch([process.execPath, commandOf(root), 'deploy', ...flags], folder, env));
    },
  };
}

/** An operator's terminal, whose folder has a kubeconfig for each cluster. */
class Operator {
  readonly #folder = temporaryFolder();
  readonly #env: NodeJS.ProcessEnv;
  readonly visitor: Visitor;

  constructor({ operatorKubeconfig, rootKey }: Deployment) {
    this.#env = { KUBECONFIG: operatorKubeconfig, GUNWALE_KUBECONFIG: operatorKubeconfig, GUNWALE_ROOT_KEY: rootKey };
    this.visitor = new Visitor(connectionOf(operatorKubeconfig).tls.ca as string);
  }

  /** `gunwale` is the command of the project in `root`. */
  start(script: string, root = CHECKOUT): Running {
    const prelude = `gunwale() { ${shellWord(commandOf(root))} "$@"; }\n`;
    return launch(['bash', '-ec', prelude + script], this.#folder, this.#env);
  }

  run(script: string, root?: string): Promise<string> {
    return outputOf(this.start(script, root));
  }

  apiOf(name: string): ClusterApi {
    return new ClusterApi(join(this.#folder, `${name}.kubeconfig`));
  }

  /** Takes the flags of `cluster create` by name. Each cluster gets objects of many kinds, and an event. */
  async createClusters(clusters: Record<string, string>): Promise<void> {
    for (const [name, flags] of Object.entries(clusters)) {
      await this.run(`gunwale cluster create ${name} ${flags}
        kubectl wait --for=condition=Ready --timeout=90s cluster/${name}
        gunwale cluster kubeconfig ${name} >${name}.kubeconfig`);
      await populate(this.apiOf(name));
    }
  }

  async expectManaged(names: string[], root: string): Promise<void> {
    for (const name of names) {
      await this.run(`gunwale cluster suspend ${name}; gunwale cluster resume ${name} --no-wait`, root);
      const api = this.apiOf(name);
      await poll(async () => (await api.get(`${CORE}/secrets/reader`)).json.data).toEqual({ binary: 'AP8A/w==' });
      await create(api, `${CORE}/configmaps`, { metadata: { generateName: 'after-' } });
    }
  }

  async expectScaled(name: string, replicas: number): Promise<void> {
    const api = this.apiOf(name);
    await api.merge(WEB, { spec: { replicas } });
    await poll(async () => (await api.get(WEB)).json.status.readyReplicas).toBe(replicas);
  }
}

function documentedSteps(version: string): string {
  const [, section = ''] = readFileSync(projectFile('CHANGELOG.md'), 'utf8').split(`### Roll back to ${version}\n`);
  return codeBlocksOf(section)[0]!.text;
}

interface Finding {
  /** Such as `error: cluster/a`. */
  title: string;
  message: string;
  /** Those in its remedy. */
  commands: string[];
}

/** Follows the steps, which must fail. Returns the warnings about events apart from the rest. */
async function refusal(operator: Operator, version: string): Promise<Record<'events' | 'others', Finding[]>> {
  const { code, stdout, stderr } = await operator.start(documentedSteps(version)).ended;
  expect([code, stdout], stderr).toEqual([1, expect.stringContaining(`cannot be rolled back to ${version}.`)]);
  const findings = [...stdout.matchAll(/^(\w+: cluster\/\w+): (.*)\n(.*)/gm)].map(([, title, message, remedy]) => ({
    title: title!,
    message: message!,
    commands: [...remedy!.matchAll(/"((?:gunwale|kubectl) [^"]+)"|run: (kubectl .*)/g)].map(([, a, b]) => a ?? b!),
  }));
  const isAboutEvents = ({ message }: Finding): boolean => message.includes('expire the events');
  return { events: findings.filter(isAboutEvents), others: findings.filter((one) => !isAboutEvents(one)) };
}

const isError = ({ title }: Finding): boolean => title.startsWith('error');

describe.each([
  ['a local server', startLocally],
  ['the rig', startOnRig],
])('on %s', (_, start) => {
  test('release 0.3.0 then serves and manages every cluster', TIMEOUT, async () => {
    const [deployment, release] = [await start(), releaseFolder(RELEASE_0_3_0)];
    const operator = new Operator(deployment);
    await operator.createClusters({
      metrics: '--simulated-nodes 2 --simulated-metrics --shard events,leases',
      containers: '--nodes 1 --no-wait',
      site: '--ingress public --simulated-nodes 1 --deletion-protection',
      deleted: '',
    });
    await create(operator.apiOf('metrics'), '/apis/apps/v1/namespaces/kept/deployments', workload('web', 2));
    const [site, password] = [clientOf(operator.apiOf('site')), { 'auth-type': 'basic' }];
    const [address] = await createIngress(site, 'admin', { defaultBackend: backend('web') }, password);
    await operator.run(`gunwale backup save old.backup; gunwale cluster delete deleted
      gunwale backup restore old.backup --cluster deleted`);

    const { events, others } = await refusal(operator, '0.3.0');
    expect(events).toHaveLength(4);
    expect(others.map(({ title }) => title)).toEqual([
      'warning: cluster/containers',
      'error: cluster/containers',
      'error: cluster/deleted',
      'error: cluster/metrics',
      'warning: cluster/site',
      'error: cluster/site',
    ]);
    for (const remedy of others.filter(isError).flatMap(({ commands }) => commands))
      await operator.run(remedy.replace(' NEW ', ' clone '));
    await operator.run('gunwale cluster kubeconfig clone >clone.kubeconfig');
    expect(await operator.run(documentedSteps('0.3.0'))).toContain('The deployment can be rolled back to 0.3.0.');

    await deployment.switchTo(release);
    await operator.expectManaged(['metrics', 'containers', 'site', 'clone'], release);
    await operator.expectScaled('metrics', 3);
    expect(await operator.visitor.page(address)).toMatch(/^403 This application is private/);
    expect((await operator.apiOf('site').get('/api/v1/nodes')).json.items).toHaveLength(1);
    const data = dirname(deployment.operatorKubeconfig);
    await operator.run(`gunwale backup verify before-rollback.backup --data ${data}`, release);
  });

  test('release 0.4.0 then serves and manages every cluster, and so does the next upgrade', TIMEOUT, async () => {
    const [deployment, release] = [await start(), releaseFolder(RELEASE_0_4_0)];
    await deployment.switchTo(CHECKOUT, '--gateway-api');
    const operator = new Operator(deployment);
    const clusters = {
      allowed: '',
      refused: '',
      site: '--ingress public --gateway-api --simulated-nodes 2 --shard events,leases',
    };
    await operator.createClusters(clusters);

    // A user without `escalate` asks for nodes, which a mock of a node host then claims.
    await operator.run(`gunwale node host-kubeconfig build --cluster allowed --cluster refused >host.kubeconfig
      kubectl create clusterrole scaler --verb=get,patch --resource=clusters.tenancy.gunwale.dev
      kubectl create clusterrolebinding ann --clusterrole=scaler --user=ann
      kubectl --as=ann patch cluster allowed refused --type=merge -p '{"spec":{"nodes":1}}'`);
    const hosted = async (): Promise<string[]> => {
      const sync = { id: 'a', capacity: 2, reports: [] };
      const { json } = await operator.apiOf('host').post('/gunwale/v1/host/sync', sync);
      return json.clusters?.map(({ name, nodes }: Tree) => `${name} ${nodes}`).sort();
    };
    await poll(hosted).toEqual(['allowed 1', 'refused 1']);

    const site = operator.apiOf('site');
    await create(site, '/apis/apps/v1/namespaces/kept/deployments', workload('web', 2));
    const redirect = { filters: [{ type: 'RequestRedirect', requestRedirect: { hostname: 'example.test' } }] };
    const [routes, route] = httpRoute('moved', redirect);
    await create(site, routes, route);
    await poll(async () => (await site.get(`${routes}/moved`)).json.status?.parents).toHaveLength(1);
    const ofRoute = (await site.get(`${ROUTE_REPORT_PATH}?namespace=default`)).json.entries[0].names[0].url;
    await poll(() => operator.visitor.page(ofRoute)).toMatch(/^302/);

    const { events, others } = await refusal(operator, '0.4.0');
    expect(events.map(({ title }) => title)).toEqual(Object.keys(clusters).map((name) => `warning: cluster/${name}`));
    expect(others.map(({ title, message }) => `${title}: ${message}`)).toEqual(
      [
        ...['allowed', 'refused'].flatMap((name) => [
          `error: cluster/${name}: .*the operator has not allowed`,
          `warning: cluster/${name}: .*the host build is revoked`,
          `warning: cluster/${name}: .*no NetworkPolicies`,
        ]),
        'warning: cluster/site: .*no HTTPRoutes',
        'error: cluster/site: .*gatewayApi',
      ].map((pattern) => expect.stringMatching(pattern)),
    );
    // The remedy for nodes is a choice: remove them, or allow them.
    const [ofAllowed, ofRefused, ofSite] = others.filter(isError).map(({ commands }) => commands);
    for (const remedy of [ofAllowed![1]!, ofRefused![0]!, ...ofSite!]) await operator.run(remedy);
    const moved = { 'temporal-redirect': 'https://example.test/' };
    const [ofIngress] = await createIngress(clientOf(site), 'moved', { defaultBackend: backend('web') }, moved);
    expect(await operator.run(documentedSteps('0.4.0'))).toContain('The deployment can be rolled back to 0.4.0.');

    async function expectServedBy(root: string, replicas: number): Promise<void> {
      await operator.expectManaged(Object.keys(clusters), root);
      await operator.expectScaled('site', replicas);
      await poll(hosted).toEqual(['allowed 1']);
      await poll(() => operator.visitor.page(ofIngress)).toMatch(/^302/);
      await poll(() => operator.visitor.page(ofRoute)).toMatch(root === release ? /^404/ : /^302/);
      expect((await site.get(routes)).json.items).toHaveLength(1);
    }

    // The flag changes the settings of `default`, which had `gatewayApi`.
    await deployment.switchTo(release, '--event-ttl=2h');
    await expectServedBy(release, 3);
    for (const { title, commands } of events) {
      const name = title.split('/')[1]!;
      const status = async (): Promise<number> => (await operator.apiOf(name).get(`${CORE}/events/reader`)).code;
      expect(await status()).toBe(200);
      await operator.run(`KUBECONFIG=${name}.kubeconfig ${commands[0]}`);
      expect(await status()).toBe(404);
    }
    const data = dirname(deployment.operatorKubeconfig);
    await operator.run(`gunwale backup verify before-rollback.backup --data ${data}`, release);

    await deployment.switchTo(CHECKOUT, '--gateway-api');
    await operator.run('gunwale cluster update site --gateway-api');
    await expectServedBy(CHECKOUT, 4);
  });
});
