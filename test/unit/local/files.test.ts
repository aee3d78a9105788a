import { execFileSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { parseAuditPolicy } from '../../../src/apiserver/config/audit/policy.ts';
import { parseTokenFile, tokenFileWarnings } from '../../../src/apiserver/config/authn/token-file.ts';
import { parseAbacPolicy } from '../../../src/apiserver/config/authz/abac.ts';
import { parseConfig } from '../../../src/apiserver/config/index.ts';
import { readGiven } from '../../../src/local/files/files.ts';
import { parseOptions, UsageError } from '../../../src/local/options.ts';
import { type Settings, settingsOf } from '../../../src/local/settings.ts';
import { temporaryFolder } from '../../support/temporary.ts';

afterEach(() => void vi.restoreAllMocks());

function file(content: string | Buffer): string {
  const path = join(temporaryFolder(), 'données 名');
  writeFileSync(path, content);
  return path;
}
const settings = (flags: string, path: string): Settings => settingsOf(parseOptions([...flags.split(' '), path]));

const TOKENS = 'a,zoë,1,"x,y"\nb,bob,2\n';
const POLICY = 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules:\n- level: Metadata\n';
const ABAC = '# comment\n{"user":"zoë"}\n{"user":"bob"}\n';
const CONFIG = 'apiVersion: apiserver.config.k8s.io/v1\nkind: ';
const FILES = Object.entries({
  '--token-auth-file': TOKENS,
  '--audit-policy-file': POLICY,
  '--authorization-mode=ABAC --authorization-policy-file': ABAC,
  '--authentication-config': `${CONFIG}AuthenticationConfiguration\nanonymous:\n  enabled: no\n`,
  '--authorization-config': `${CONFIG}AuthorizationConfiguration\nauthorizers:\n- type: RBAC\n  name: rbac\n`,
  '--admission-control-config-file': `${CONFIG}AdmissionConfiguration\nplugins:\n- name: PodNodeSelector\n  configuration:\n    podNodeSelectorPluginConfig: {a: b=c}\n`,
  '--authentication-token-webhook-config-file':
    'clusters:\n- {name: c, cluster: {server: "https://127.0.0.1"}}\ncontexts:\n- {name: c, context: {cluster: c}}\ncurrent-context: c\n',
});

test.each(FILES)('%s is read in every encoding', (flags, text) => {
  const utf16 = (): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');
  for (const saved of [`\ufeff${text}`, text.replaceAll('\n', '\r'), utf16(), utf16().swap16()])
    expect(settings(flags, file(saved))).toEqual(settings(flags, file(text)));
});

test.each(FILES)('%s names a bad file without quoting it', (flags, text) => {
  const contents = ['SECRET\nSECRET', '{"a": SECRET', Buffer.from(`SECRET${text}`, 'utf16le')];
  for (const path of [...contents.map(file), temporaryFolder(), join(file(''), 'below')]) {
    const read = (): Settings => settings(flags, path);
    expect(read).toThrow(UsageError);
    expect(read).toThrow(path);
    expect(read).not.toThrow('SECRET');
  }
});

test.each([
  [parseTokenFile, TOKENS],
  [parseAuditPolicy, POLICY],
  [parseAbacPolicy, ABAC],
])('a setting may have a byte order mark and any line ends: %#', (parse, text) => {
  for (const end of ['\n', '\r', '\r\n']) expect(parse(`\ufeff${text.replaceAll('\n', end)}`)).toEqual(parse(text));
});

test('the configuration binding may have a byte order mark, and is not quoted in errors', () => {
  expect(parseConfig('\ufeff{"tenant":{"uid":"u","name":"default","replicas":[1]}}').tenant.uid).toBe('u');
  expect(() => parseConfig('{"staticTokens": SECRET}')).toThrow(/^not valid JSON: invalid character 'S' looking/);
});

test('stray spaces are kept, with one warning that names file and line', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  const path = file('a,b,c\n\nSECRET, bob,2\n');
  settings('--token-auth-file', path);
  expect(parseTokenFile(String(settings('--token-auth-file', path).staticTokens))[1]?.user.name).toBe(' bob');
  expect(warn.mock.calls).toEqual([
    [
      `Warning: token file ${path}, line 3: the user name has a stray space or invisible character, which counts as part of it.`,
    ],
  ]);
});

test.each([
  ['t ,b,c', 'line 1: the token contains'],
  ['t,b,c\xa0', 'line 1: the uid has'],
  ['t,Bob B,c,"x, y"', 'line 1: a group has'],
  ['t,b,c,x,y', 'line 1: columns after the fourth'],
  ['token,user,uid', 'line 1: the format has no comments or header'],
  ['t,b,c\r\nt,d,e', 'line 2: the token repeats that of line 1'],
  ['Total,,6', 'line 1: the user name is empty'],
  [',b,c', 'line 1: the token is empty'],
])('the token file %j draws a warning', (text, warning) => {
  expect(tokenFileWarnings(text)).toEqual([expect.stringContaining(warning)]);
});

test.each([
  ['\n', 'it is empty'],
  [POLICY.replace(' ', '\xa0'), 'line 1 has a no-break space'],
  [POLICY.replace('- ', '\t- '), 'line 4 has a tab'],
])('an invisible mistake is named: %#', (text, cause) => {
  expect(() => settings('--audit-policy-file', file(text))).toThrow(cause);
});

test('a section without content counts as absent', () => {
  const read = (rest: string): Settings =>
    settings('--authentication-config', file(`${CONFIG}AuthenticationConfiguration\n${rest}`));
  expect(read('anonymous:\n')).toEqual(read(''));
});

test('a pipe gives the same text every time', () => {
  const path = join(temporaryFolder(), 'pipe');
  execFileSync('mkfifo', [path]);
  spawn('sh', ['-c', 'printf text > "$0"', path]);
  expect([readGiven('file', path), readGiven('file', path)]).toEqual(['text', 'text']);
});

test('a misspelt plugin in an admission configuration draws a warning', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  const plugins = '[{name: Podsecurity, configuration: {}}, {name: LimitRanger}]';
  settings('--admission-control-config-file', file(`${CONFIG}AdmissionConfiguration\nplugins: ${plugins}\n`));
  expect(warn.mock.calls).toEqual([[expect.stringContaining('"Podsecurity" is no admission plugin')]]);
});

test('a token file draws at most 20 warnings and a count', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  settings('--token-auth-file', file(Array.from({ length: 30 }, (_, i) => `t${i} ,user,1\n`).join('')));
  expect(warn).toHaveBeenCalledTimes(21);
  expect(warn).toHaveBeenLastCalledWith(expect.stringContaining('and 10 more warnings'));
});

test.each([
  '-----BEGIN PRIVATE KEY-----\nsecret\n-----END PRIVATE KEY-----',
  '-----BEGIN PRIVATE KEY----- secret -----END PRIVATE KEY-----',
  'secret,ann,1\nsecret,bob,2',
])("a file's contents in place of its name are not printed: %j", (contents) => {
  expect(() => readGiven('key file', contents)).toThrow('The key file must be the name of a file, not its contents.');
});

test("a flag that is refused or invalid does not print a file's contents", () => {
  const contents = 'keys:\n- secret: c2VjcmV0';
  expect(() => parseOptions([`--encryption-provider-config=${contents}`])).toThrow(
    /^--encryption-provider-config=… is not supported/,
  );
  expect(() => parseOptions([`--tls-sni-cert-key=${contents}`])).toThrow(
    /^(?!.*c2VjcmV0)invalid argument for --tls-sni-cert-key/s,
  );
});
