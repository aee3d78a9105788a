import { renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeServiceAccountKey } from '../../../../src/apiserver/tenants/pki.ts';
import { setupReloader } from '../../../../src/local/files/reloading.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { checkInputs, prepareKeys, type Setup } from '../../../../src/local/setup.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { issue, putPair } from '../../../support/tls.ts';

const [first, second] = [await issue('CN=first', { ca: true }), await issue('CN=second', { ca: true })];
const signingKeys = JSON.stringify([await makeServiceAccountKey('ES256')]);

interface Watched {
  path(name: string): string;
  /** Polls `times`, and returns what was printed. */
  poll(times?: number): Promise<string[]>;
  setup(): Setup;
  config(): string;
}

async function watch(
  line: string,
  files: Record<string, string> = {},
  prepare?: (folder: string) => void,
): Promise<Watched> {
  const pairs = { 'a.crt': first.cert, 'a.key': first.key };
  const folder = temporaryFolder({ 'data/pki/service-account.json': signingKeys, ...pairs, ...files });
  prepare?.(folder);
  const options = parseOptions(`--data=DIR/data ${line}`.replaceAll('DIR', folder).split(' '));
  const reloader = setupReloader(options, checkInputs(options), await prepareKeys(options, []));
  return {
    path: (name) => join(folder, name),
    async poll(times = 4) {
      const lines: string[] = [];
      const say = (text: string): void => void lines.push(text.replaceAll(`${folder}/`, ''));
      for (let i = 0; i < times; i++) await reloader.poll({ apply: async () => {}, say });
      return lines;
    },
    setup: () => reloader.value,
    config: () => JSON.stringify(reloader.value.fields).replaceAll('\\n', '\n'),
  };
}

const SERVING = '--tls-cert-file=DIR/a.crt --tls-private-key-file=DIR/a.key';
const served = ({ setup }: Watched): string => setup().certificates.default.chain[0]!.subject;

test.each([
  '--client-ca-file=DIR/a.crt',
  '--root-ca-file=DIR/a.crt',
  '--requestheader-client-ca-file=DIR/a.crt',
  '--kubelet-certificate-authority=DIR/a.crt',
  '--proxy-client-cert-file=DIR/a.crt --proxy-client-key-file=DIR/a.key',
  '--cluster-signing-cert-file=DIR/a.crt --cluster-signing-key-file=DIR/a.key',
  '--kubelet-client-certificate=DIR/a.crt --kubelet-client-key=DIR/a.key',
  '--tls-sni-cert-key=DIR/a.crt,DIR/a.key',
  '--authentication-token-webhook-config-file=DIR/hook',
])('%s is reloaded', async (line) => {
  const hook = `{clusters: [{name: c, cluster: {server: "https://hook.example", certificate-authority: a.crt}}],
    contexts: [{name: c, context: {cluster: c}}], current-context: c}`;
  const { path, poll, config } = await watch(line, { hook });
  expect(await poll()).toEqual([]);
  expect(config()).toContain(first.cert);
  putPair(path('a'), second);
  expect(await poll()).toEqual([expect.stringMatching(/^Reloaded a.crt/)]);
  expect(config()).toContain(second.cert);
  expect(config()).not.toContain(first.cert);
});

test('files that kube-apiserver reads once are not reloaded along with others', async () => {
  const { path, poll, config } = await watch(
    `${SERVING} --token-auth-file=DIR/tokens --client-ca-file=DIR/a.crt --requestheader-client-ca-file=DIR/a.crt --requestheader-allowed-names=proxy --oidc-issuer-url=https://i.example --oidc-client-id=c --oidc-ca-file=DIR/oidc`,
    { tokens: 'old-token,u,1\n', oidc: first.cert },
  );
  writeFileSync(path('tokens'), 'new-token,u,1\n');
  writeFileSync(path('oidc'), second.cert);
  putPair(path('a'), await issue('CN=third'));
  expect(await poll()).toEqual(['Reloaded a.crt, a.key.']);
  expect(config()).toContain('old-token');
  expect(config()).not.toContain(second.cert);
});

test('a new serving key does not replace the service account key in the same file', async () => {
  const { path, poll, setup } = await watch(`${SERVING} --service-account-signing-key-file=DIR/a.key`);
  const before = setup().fields.serviceAccountSigningKey;
  putPair(path('a'), second);
  expect(await poll()).toEqual(['Reloaded a.crt, a.key.']);
  expect(setup().fields.serviceAccountSigningKey).toEqual(before);
});

test("a mounted Secret's swapped link is followed", async () => {
  const watched = await watch('--cert-dir=DIR', {}, (folder) => {
    putPair(join(folder, '1/tls'), first);
    putPair(join(folder, '2/tls'), second);
    symlinkSync('1', join(folder, '..data'));
    for (const end of ['crt', 'key']) symlinkSync(`..data/tls.${end}`, join(folder, `apiserver.${end}`));
  });
  await watched.poll();
  symlinkSync('2', watched.path('..data_tmp'));
  renameSync(watched.path('..data_tmp'), watched.path('..data'));
  expect(await watched.poll(1)).toEqual([]);
  expect(await watched.poll(1)).toEqual(['Reloaded apiserver.crt, apiserver.key.']);
  expect(served(watched)).toBe('CN=second');
});

test('a certificate and its key are taken beside a bad file that changed with them', async () => {
  const watched = await watch(`${SERVING} --client-ca-file=DIR/clients`, { clients: first.cert });
  const files = { 'a.crt': second.cert, 'a.key': second.key, clients: first.cert.replace(/\n.{64}/, '') };
  for (const [name, text] of Object.entries(files)) writeFileSync(watched.path(name), text);
  expect(await watched.poll()).toEqual([
    expect.stringMatching(/^Not reloaded.*: clients\. /),
    'Reloaded a.crt, a.key.',
  ]);
  expect([served(watched), watched.setup().settings.clientCA]).toEqual(['CN=second', first.cert]);
});

test('a bad version is named once, holds up no other file, and counts when its key follows', async () => {
  const watched = await watch(`${SERVING} --client-ca-file=DIR/clients`, { clients: first.cert });
  const { path, poll, setup } = watched;
  writeFileSync(path('a.crt'), second.cert);
  expect(await poll()).toEqual([expect.stringMatching(/^Not reloaded.*: a.crt\. .*a.key does not match/)]);
  writeFileSync(path('next'), second.cert);
  renameSync(path('next'), path('clients'));
  expect(await poll()).toEqual(['Reloaded clients.']);
  expect([served(watched), setup().settings.clientCA]).toEqual(['CN=first', second.cert]);
  writeFileSync(path('a.key'), second.key);
  expect(await poll()).toEqual(['Reloaded a.crt, a.key.']);
  expect(served(watched)).toBe('CN=second');

  writeFileSync(path('clients'), first.cert.replace(/\n.{64}/, ''));
  expect(await poll()).toEqual([expect.stringContaining('clients holds a damaged certificate')]);
  rmSync(path('clients'));
  expect(await poll()).toEqual([expect.stringContaining('clients cannot be read')]);
  expect(setup().settings.clientCA).toBe(second.cert);
});

const header = (kind: string): string => `apiVersion: apiserver.config.k8s.io/v1\nkind: ${kind}Configuration\n`;
const authorizers = (...types: string[]): string =>
  `${header('Authorization')}authorizers: ${JSON.stringify(types.map((type) => ({ type, name: type.toLowerCase() })))}`;
const authentication = (host: string, anonymous = true): string =>
  `${header('Authentication')}anonymous: {enabled: ${anonymous}}
jwt: [{issuer: {url: "https://${host}", audiences: [a]}, claimMappings: {username: {claim: sub, prefix: ""}}}]`;

test.each([
  ['authentication', authentication('b.example'), 'Reloaded file.'],
  ['authentication', authentication('b.example', false), 'anonymous changed'],
  ['authentication', 'jwt: [', 'file is wrong'],
  ['authorization', authorizers('AlwaysDeny', 'RBAC'), 'Reloaded file.'],
  ['authorization', authorizers('AlwaysAllow'), 'missing required types: RBAC'],
  ['authorization', authorizers('Node', 'RBAC'), 'Node was not enabled at the start'],
])('a new %s configuration is taken or refused (%#)', async (kind, text, message) => {
  const file = kind === 'authentication' ? authentication('a.example') : authorizers('RBAC');
  const { path, poll, config } = await watch(`--${kind}-config=DIR/file`, { file });
  const before = config();
  writeFileSync(path('file'), text);
  expect(await poll()).toEqual([expect.stringContaining(message)]);
  expect(config() !== before).toBe(message.startsWith('Reloaded'));
});
