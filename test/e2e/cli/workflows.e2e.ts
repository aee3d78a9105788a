/** Runs the workflows of docs/previews.md. package.e2e.ts runs their install step. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { projectFile } from '../../../src/local/project.ts';
import { findHelm } from '../../edge/acceptance/helm.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, launch, listen, outputOf } from './run.ts';
import { codeBlocks, INSTALL_STEP, type Job, jobOf, runJob } from './workflows.ts';

const BRANCH = `a,b=c'"$(touch\${IFS}injected)\`false\``;

const installed = (workflow: string): Job => jobOf(workflow, ({ name }) => name !== INSTALL_STEP);

/** A repository with the chart of `helm create`, and a PATH with gunwale and helm. */
async function repository(): Promise<{ folder: string; PATH: string }> {
  const folder = temporaryFolder();
  mkdirSync(join(folder, 'bin'));
  symlinkSync(projectFile('src/cli/gunwale.mjs'), join(folder, 'bin/gunwale'));
  const PATH = [join(folder, 'bin'), dirname(findHelm() ?? 'helm'), process.env.PATH].join(delimiter);
  await outputOf(launch(['helm', 'create', 'chart'], folder, { PATH }));
  return { folder, PATH };
}

/** Stands in for the endpoint at which a job requests its OIDC token. */
async function tokenEndpoint(value: string): Promise<NodeJS.ProcessEnv> {
  const server = createServer(({ url, headers }, response) => {
    const isValid = url === '/?api-version=2.0&audience=gunwale' && headers.authorization === 'Bearer job';
    response.writeHead(isValid ? 200 : 401).end(JSON.stringify({ value }));
  });
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${await listen(server)}/?api-version=2.0`;
  return { ACTIONS_ID_TOKEN_REQUEST_URL: url, ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'job' };
}

test('a local cluster per job', async () => {
  const { folder, PATH } = await repository();
  expect(await runJob(installed('chart'), { folder, env: { PATH }, expressions: {} })).toMatch(/^web-chart +1\/1/m);
});

test('a hosted clone per pull request', async () => {
  const { folder, PATH } = await repository();
  const server = gunwale(['start', '--port=0', '--replicas=1'], folder);
  onTestFinished(async () => void (await server.stop()));
  const [url] = /https:\S+\d/.exec(await server.printed('kubectl get'))!;
  const operator = (script: string): Promise<string> =>
    outputOf(launch(['bash', '-ec', script], folder, { PATH, KUBECONFIG: '.gunwale/operator.kubeconfig' }));

  // A static token replaces GitHub's issuer, which test/edge/lifecycle.edge.ts covers.
  const example = parseAllDocuments(readFileSync(projectFile('docs/examples/ci-clusters.yaml'), 'utf8'));
  const [system, ...roles] = example.map((document) => document.toJS());
  system.spec.settings = { staticTokens: 'id-token,ci:my-org/web,,ci:my-org' };
  writeFileSync(join(folder, 'ci.yaml'), stringify({ apiVersion: 'v1', kind: 'List', items: [system, ...roles] }));
  await operator(`kubectl apply --server-side -f ci.yaml
    gunwale cluster update system
    ${codeBlocks('sh').find((block) => block.includes('clone-staging'))}
    gunwale cluster create staging
    gunwale cluster kubeconfig staging >staging
    kubectl --kubeconfig staging create configmap seed`);

  const ca = join(folder, '.gunwale/pki/ca.crt');
  const env = { PATH, NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca, ...(await tokenEndpoint('id-token')) };
  const onEvent = (action: string): Promise<string> => {
    const expressions = {
      'vars.GUNWALE_URL': url,
      'github.repository_id': '7',
      'github.event.number': '42',
      'github.head_ref': BRANCH,
      "github.event.action != 'closed'": action !== 'closed',
    };
    return runJob(installed('preview'), { folder, env, expressions });
  };

  await onEvent('opened');
  expect(JSON.parse(await operator('gunwale cluster get pr-7-42 -o json')).spec).toMatchObject({ ttl: '24h' });
  const history = await operator(`gunwale cluster kubeconfig pr-7-42 >preview
    kubectl --kubeconfig preview get configmap seed >&2
    helm --kubeconfig preview history web -o json`);
  expect(JSON.parse(history)).toMatchObject([{ status: 'deployed', description: BRANCH }]);

  await onEvent('closed');
  expect(await operator('gunwale cluster list')).not.toContain('pr-7-42');
});
