import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { BEARER_PROTOCOL } from '../../src/apiserver/authn/websocket-protocol.ts';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { LINKS_PATH, SESSION_PATH, type SignInLink } from '../../src/apiserver/tenants/sign-in.ts';
import { AGENT_PATH, TUNNEL_PROTOCOL } from '../../src/protocol/services/tunnel.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';
import { systemOf } from './rig/support/tenants.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const EARLIER_SETTINGS = { enabled: true, invocations: true, redactsQuery: false };

type Issued = { token: string };

/** Whether it was accepted. */
async function dial(rig: Rig, path: string, protocols: string[], token?: string): Promise<boolean> {
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const socket = new WebSocket(rig.url + path, protocols, { ca: rig.ca, headers });
  const isOpen = await once(socket, 'open').then(Boolean, () => false);
  socket.on('error', () => undefined).terminate();
  return isOpen;
}

async function issueTokens(rig: Rig): Promise<Record<string, string>> {
  await rig.json(`${NAMESPACE}/serviceaccounts`, { body: { metadata: { name: 'app' } } });
  const request = await rig.json<{ status: Issued }>(`${NAMESPACE}/serviceaccounts/app/token`, { body: { spec: {} } });
  const { code } = await rig.json<SignInLink>(LINKS_PATH, { body: {} });
  const join = await systemOf(rig).json<Issued>(`${CLUSTERS_PATH}/default/nodes`, { body: {} });
  const node = await rig.json<Issued>(`${AGENT_PATH}/join`, { token: join.token, body: { name: 'one' } });
  return {
    administrator: rig.adminToken,
    operator: rig.operatorToken,
    serviceAccount: request.status.token,
    consoleCode: code,
    consoleSession: (await rig.json<Issued>(SESSION_PATH, { token: code, method: 'POST' })).token,
    joinToken: join.token,
    node: node.token,
    invalid: randomUUID(),
  };
}

async function useToken(rig: Rig, token: string): Promise<void> {
  for (const path of ['/api', `${NAMESPACE}/secrets/missing`, '/clusters/system/api', '/clusters/missing/api'])
    await (await rig.fetch(path, { token })).text();
  const protocols = [BEARER_PROTOCOL + Buffer.from(token).toString('base64url'), 'base64.binary.k8s.io'];
  const isOpen = await dial(rig, `${NAMESPACE}/configmaps?watch=1`, protocols);
  if (token === rig.adminToken) expect(isOpen).toBe(true);
}

/** The webhook's port is closed, so each use fails after a call of the egress service, and logs an error. */
async function failInWebhook(rig: Rig, urlKey: string, token: string): Promise<void> {
  const connection = { server: `https://127.0.0.1:1/review?key=${urlKey}` };
  await rig.provision({ authentication: { tokenWebhook: { version: 'v1', connection } } });
  expect((await rig.fetch('/api', { token })).status).toBe(401);
}

/** Returns every secret that it has used, by kind. */
async function useSecrets(rig: Rig): Promise<Record<string, string>> {
  const tokens = await issueTokens(rig);
  const [ticket, secretValue, webhookKey] = [randomUUID(), randomUUID(), randomUUID()];
  // The runtime redacts what looks like an id in a URL, such as a ticket, but not a password.
  const execArgument = '-pcorrect.horse';
  for (const token of Object.values(tokens)) await useToken(rig, token);
  expect(await dial(rig, `${AGENT_PATH}/tunnel`, [TUNNEL_PROTOCOL], tokens.node)).toBe(true);
  expect(await dial(rig, `${AGENT_PATH}/stream?ticket=${ticket}`, [], tokens.node)).toBe(false);
  const spec = { nodeName: 'one', serviceAccountName: 'app', containers: [{ name: 'main', image: 'none' }] };
  await rig.json(`${NAMESPACE}/pods`, { body: { metadata: { name: 'app' }, spec } });
  await dial(rig, `${NAMESPACE}/pods/app/exec?stdout=1&command=${execArgument}`, ['v5.channel.k8s.io'], rig.adminToken);
  const secret = { metadata: { name: 'kept' }, stringData: { text: secretValue } };
  const statuses: number[] = [];
  for (const body of [secret, secret, { ...secret, data: { text: `!${secretValue}` } }, `{"data": x${secretValue}`]) {
    const headers = { 'content-type': 'application/json' };
    statuses.push((await rig.fetch(`${NAMESPACE}/secrets`, { body, headers })).status);
  }
  expect(statuses).toEqual([201, 409, 400, 400]);
  await (await systemOf(rig).fetch(`${CLUSTERS_PATH}/default/snapshot`)).text();
  await failInWebhook(rig, webhookKey, tokens.invalid!);
  const keys = { rootKey: rig.rootKey, egressKey: rig.bindings.EGRESS_KEY!, webhookKey };
  return { ...tokens, ...keys, ticket, execArgument, secretValue };
}

/** Plain, and as base64 at each of the three alignments. */
function formsOf(secret: string): string[] {
  const encoded = (['base64', 'base64url'] as const).flatMap((encoding) =>
    [0, 1, 2].map((skipped) => Buffer.from(secret.slice(skipped)).toString(encoding).slice(0, -4)),
  );
  return [secret, ...encoded];
}

async function expectLeaks(expected: string[], logs?: typeof EARLIER_SETTINGS): Promise<void> {
  const bundle = await buildBundle();
  const rig = await startRig({ tail: true, versions: { current: { ...bundle, logs: logs ?? bundle.logs } } });
  try {
    const secrets = await useSecrets(rig);
    // The last request has logged this line.
    await expect.poll(() => JSON.stringify(rig.workersLogs), { timeout: 40_000 }).toContain('webhook authenticator');
    const leaked = (): string[] => {
      const stored = JSON.stringify(rig.workersLogs);
      return Object.keys(secrets).filter((kind) => formsOf(secrets[kind]!).some((form) => stored.includes(form)));
    };
    // An invocation is logged when it ends, and a WebSocket's can outlast later requests.
    await expect.poll(leaked).toEqual(expected);
  } finally {
    await rig.stop();
  }
}

it('Workers Logs holds no credential', async () => {
  await expectLeaks([]);
});

it('with invocation logs, it would hold queries and the tokens of WebSockets', async () => {
  const kinds = [
    'administrator',
    'operator',
    'serviceAccount',
    'consoleCode',
    'consoleSession',
    'joinToken',
    'node',
    'invalid',
    'execArgument',
  ];
  await expectLeaks(kinds, EARLIER_SETTINGS);
});
