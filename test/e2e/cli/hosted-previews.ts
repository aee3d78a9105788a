/** A deployment that is set up as docs/previews.md says, with a loopback issuer in place of GitHub's. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { dirname, join } from 'node:path';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { onTestFinished } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { projectFile } from '../../../src/local/project.ts';
import { shellWord } from '../../../src/util/shell.ts';
import { authority } from '../../support/authority.ts';
import { readPage } from '../../support/markdown.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { gunwale, launch, listen, outputOf } from './run.ts';
import { codeBlocks } from './workflows.ts';

const REQUEST_TOKEN = randomUUID();
const EXAMPLE = 'docs/examples/ci-clusters.yaml';

interface Issuer {
  url: string;
  ca: string;
  /** Every OIDC token so far. */
  tokens: string[];
}

export interface Deployment extends Pick<Issuer, 'tokens'> {
  server: string;
  /** Where `operator` runs. */
  folder: string;
  /** For a job with `id-token: write`. */
  env: NodeJS.ProcessEnv;
  /** Runs a script as the operator. */
  operator(script: string): Promise<string>;
}

async function startIssuer(): Promise<Issuer> {
  const [ca, { privateKey, publicKey }] = await Promise.all([authority('issuer'), generateKeyPair('ES256')]);
  const tokens: string[] = [];
  const server = createServer(await ca.issue(['127.0.0.1']), async (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, url);
    if (pathname === '/keys') return response.end(JSON.stringify({ keys: [await exportJWK(publicKey)] }));
    if (pathname !== '/token') return response.end(JSON.stringify({ issuer: url, jwks_uri: `${url}/keys` }));
    if (request.headers.authorization !== `Bearer ${REQUEST_TOKEN}`) return response.writeHead(401).end();
    const claims = {
      iss: url,
      aud: searchParams.get('audience')!,
      repository: 'my-org/web',
      repository_id: '7',
      repository_owner: 'my-org',
    };
    const value = await new SignJWT(claims)
      .setProtectedHeader({ alg: 'ES256' })
      .setIssuedAt()
      .setExpirationTime('5m')
      .sign(privateKey);
    tokens.push(value);
    return response.end(JSON.stringify({ value }));
  });
  onTestFinished(() => void server.close());
  const url: string = `https://127.0.0.1:${await listen(server)}`;
  return { url, ca: ca.certificate, tokens };
}

/** `root` has the manual. The server always runs the current code. */
export async function startDeployment(
  PATH: string,
  root?: string,
  kind: 'local' | 'rig' = 'local',
): Promise<Deployment> {
  const folder = temporaryFolder();
  const rig = [projectFile('test/edge/main.ts'), '--data=.gunwale', '--rtt=20', '--ingress-domain=ingress.localhost'];
  const running =
    kind === 'rig'
      ? launch([process.execPath, ...rig, '--port=6443'], folder)
      : gunwale(['start', '--port=0', '--replicas=1'], folder);
  onTestFinished(async () => void (await running.stop()));
  const issuer = await startIssuer();
  const [server] = /https:\S+\d/.exec(await running.printed('kubectl get'))!;
  const prelude = `gunwale() { ${shellWord(projectFile('src/cli/gunwale.mjs'))} "$@"; }\n`;
  const operator = (script: string): Promise<string> =>
    outputOf(launch(['bash', '-ec', prelude + script], folder, { PATH, KUBECONFIG: '.gunwale/operator.kubeconfig' }));

  const example = parseAllDocuments(readPage(EXAMPLE, root));
  const items = example.map((document) => document.toJS());
  Object.assign(items[0].spec.settings.authentication.jwt[0].issuer, {
    url: issuer.url,
    certificateAuthority: issuer.ca,
  });
  mkdirSync(join(folder, dirname(EXAMPLE)), { recursive: true });
  writeFileSync(join(folder, EXAMPLE), stringify({ apiVersion: 'v1', kind: 'List', items }));
  const documented = codeBlocks('sh', root).find((block) => block.includes('clone-staging'))!;
  // The manuals of earlier releases have no commands for these steps.
  const described = `kubectl apply --server-side -f ${EXAMPLE}\ngunwale cluster create staging`;
  await operator(`${documented.includes(EXAMPLE) ? '' : described}
    ${documented}
    gunwale cluster update system
    gunwale cluster kubeconfig staging >staging
    kubectl --kubeconfig staging create configmap seed`);

  const roots = join(folder, 'roots.pem');
  writeFileSync(roots, `${issuer.ca}\n${readFileSync(join(folder, '.gunwale/pki/ca.crt'), 'utf8')}`);
  const env = {
    PATH,
    NODE_EXTRA_CA_CERTS: roots,
    SSL_CERT_FILE: roots,
    ACTIONS_ID_TOKEN_REQUEST_URL: `${issuer.url}/token?api-version=2.0`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: REQUEST_TOKEN,
  };
  return { server, folder, env, operator, tokens: issuer.tokens };
}
