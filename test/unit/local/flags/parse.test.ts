import { Command } from 'commander';
import { describe, expect, test } from 'vitest';
import { absent, chosen } from '../../../../src/apiserver/config/admission/order.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import { tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import { declareSettingFlags } from '../../../../src/cli/shared/setting-flags.ts';
import { localNotices } from '../../../../src/local/flags/commands.ts';
import { type Options, parseOptions, UsageError } from '../../../../src/local/options.ts';
import { settingsOf, settingsWithDefaults } from '../../../../src/local/settings.ts';

const parse = (line: string): Options => parseOptions(line.split(' '));

test.each<[string, unknown]>([
  ...['', '=1', '=t', '=T', '=true', '=True', '=TRUE', ' true'].map((end): [string, boolean] => [
    `--anonymous-auth${end}`,
    true,
  ]),
  ...['=0', '=f', '=F', '=false', '=False', '=FALSE', ' false'].map((end): [string, boolean] => [
    `--anonymous-auth${end}`,
    false,
  ]),
  ['--event-ttl=1.5h', 5400],
  ['--event_ttl 0', 0],
  ['--request-timeout=1s500ms', 1500],
  ['--request-timeout=.5m', 30_000],
  ['--port=0x10', 16],
  ['--port=010', 8],
  ['--port=+1_000', 1000],
  ['--port=1 --secure-port=2 --', 2],
  ['--default-not-ready-toleration-seconds -1', -1],
  ['-v 2', 2],
  ['-v=2', 2],
  ['-v2', 2],
  ['--vmodule=a=1,b=2 --vmodule=a=3', { a: 3, b: 2 }],
  ['--requestheader-allowed-names="a,""b",c --requestheader-allowed-names=d', ['a,"b', 'c', 'd']],
  ['--oidc-required-claim=a=b,c', [['a', 'b,c']]],
  ['--authorization-mode=AlwaysDeny --authorization-mode=RBAC', ['AlwaysDeny', 'RBAC']],
  ['--replicas=03', 3],
  ['--authorization-mode=Node,RBAC --authorization-mode=RBAC', ['RBAC']],
  ['--token-auth-file=x --token-auth-file=', undefined],
  ['--encryption-provider-config=', undefined],
  ['--enable-logs-handler=false', false],
])('%s is %j', (line, value) => {
  expect(Object.values(parse(line).values)).toEqual([value]);
});

test.each([
  ['--allow-privileged=yes', '"yes" for --allow-privileged: must be true or false'],
  ['--allow-privileged=', '"" for --allow-privileged'],
  ['--allow-privileged no', 'Unknown argument no:'],
  ['--password=secret', 'Unknown argument --password:'],
  ['--node-registry= https://user:a=secret@r.test', 'Unknown argument …@r.test:'],
  ['--event-ttl', 'needs a value'],
  ['--event-ttl=5', '"5" for --event-ttl'],
  ['--event-ttl=1w', 'must be a duration'],
  ['--request-timeout=9999999h', 'must be a duration'],
  ['--request-timeout=-1s', 'negative'],
  ['--secure-port=1e3', '"1e3" for --secure-port'],
  ['--etcd-servers=a"b', 'quotation mark'],
  ['--storage-backend=etcd2', 'none of etcd3'],
  ['--watch-cache-sizes=pods', 'RESOURCE#N'],
  ['--cors-allowed-origins=.*', 'anchor'],
  ['--cors-allowed-origins=^($', 'missing closing'],
  ['--strict-transport-security-directives=always', 'max-age'],
  ['--encryption-provider-config=e.yaml', '--encryption-provider-config=e.yaml is not supported: Secrets'],
  ['--egress-selector-config-file=e.yaml', 'not supported'],
  ['--enable-logs-handler', 'not supported'],
  ['--authorization-mode=RBAC --authorization-mode=Webhook', 'needs --authorization-webhook-config-file'],
  ['--oidc-required-claim==b', 'must be KEY=VALUE'],
  ['--admission-control=Priority --disable-admission-plugins=LimitRanger', 'cannot be combined'],
  ['--audit-log-truncate-max-batch-size=1', 'must not exceed'],
  ['--max-requests-inflight=0 --max-mutating-requests-inflight=0', 'both be 0'],
])('%s is refused', (line, message) => {
  const start = (): unknown => settingsWithDefaults(parse(line));
  expect(start).toThrow(message);
  expect(start).toThrow(UsageError);
});

test.each([
  { corsAllowedOrigins: ['.*'] },
  { hstsDirectives: ['max-age=1\r\nx: y'] },
  { allowPrivileged: 'false' },
  { requestTimeoutMilliseconds: -1 },
])('a Cluster cannot have %j', (settings) => {
  expect(tenantSettingsError(settings)).toContain(Object.keys(settings)[0]);
});

describe('a command of the first release', () => {
  const modes = (...values: string[]): string => values.map((value) => `--authorization-mode=${value}`).join(' ');
  const oidc = '--oidc-issuer-url=https://issuer.example --oidc-client-id=c';
  const authorizers = (...types: string[]): object => ({
    authorization: { authorizers: types.map((type) => ({ type })) },
  });

  test.each<[string, object, string]>([
    [modes('AlwaysAllow', 'RBAC'), authorizers('RBAC'), 'also use AlwaysAllow'],
    [modes('AlwaysAllow', 'Node', 'RBAC'), authorizers('RBAC'), 'only the last value counts (RBAC)'],
    [modes('AlwaysAllow', ''), { authorization: { authorizers: [{ type: 'Node' }, { type: 'RBAC' }] } }, 'the default'],
    [modes('Webhook', 'AlwaysAllow'), authorizers('AlwaysAllow'), 'refuse them'],
    [modes('ABAC', 'RBAC'), authorizers('RBAC'), 'refuse them'],
    [modes('Node,Node', 'RBAC'), authorizers('RBAC'), 'refuse them'],
    [modes('Other', 'RBAC'), authorizers('RBAC'), 'refuse them'],
    ['--advertise-address=2001:db8::1', { advertiseAddress: '2001:db8::1' }, 'same IP family'],
    [
      '--advertise-address=2001:db8::1 --service-cluster-ip-range=10.96.0.0/16',
      { advertiseAddress: '2001:db8::1', serviceClusterIPRange: '10.96.0.0/16' },
      'same IP family',
    ],
    [
      `${oidc} --oidc-required-claim=a=\tb`,
      { authentication: { jwt: [{ claimValidationRules: [{ claim: 'a', requiredValue: '\tb' }] }] } },
      'must have the spaces',
    ],
    ['--event-ttl=9999999h', { eventTTLSeconds: 2_562_047 * 3600 }, 'longest duration'],
  ])('%s works, with a notice', (line, expected, notice) => {
    const tenant = { uid: 'default', name: 'default', replicas: [1] };
    const settings = { ...settingsWithDefaults(parse(line)), clusterSigning: undefined, tenant };
    expect(parseConfig(JSON.stringify(settings))).toMatchObject(expected);
    expect(localNotices('start', parse(line))).toEqual([expect.stringContaining(notice)]);
  });

  test.each([
    ['a"b,c', ['a"b', 'c'], 'not valid CSV'],
    ['a,\t', ['a', '\t'], 'blank name'],
  ])('keeps the front proxy names %j', (text, names, notice) => {
    const options = parse(`--requestheader-allowed-names=${text}`);
    expect(Object.values(options.values)).toEqual([names]);
    expect(localNotices('start', options)).toEqual([expect.stringContaining(notice)]);
  });
});

test('empty values leave the defaults', () => {
  const line = '--oidc-issuer-url= --oidc-client-id= --audit-policy-file= --client-ca-file= --authorization-config=';
  expect(settingsWithDefaults(parse(line))).toEqual(settingsWithDefaults(parse('')));
});

test('--admission-control names all plugins that run', () => {
  const { admissionPlugins } = parse('--admission-control=Priority,AlwaysAdmit');
  expect(chosen(admissionPlugins).filter((name) => !(name in absent))).toEqual(['AlwaysAdmit', 'Priority']);
  expect(chosen(admissionPlugins, '1.37')).toEqual(['AlwaysAdmit', 'Priority']);
});

test.each([
  ['start', '--etcd-servers=http://e --etcd-prefix=/p --event-ttl=1h', '--etcd-servers, --etcd-prefix: no effect'],
  ['start', '--profiling', 'never served'],
  ['start', '--etcd-compaction-interval=0', 'using 5m'],
  ['start', '--audit-log-path=a.log', 'without --audit-policy-file'],
  ['start', '--authorization-mode=AlwaysAllow,RBAC', 'after AlwaysAllow'],
  ['start', '--authorization-mode=Node --authorization-mode=RBAC --authorization-mode=RBAC,Node', 'are RBAC,Node'],
  ['start', '--authorization-mode=Node --authorization-mode=RBAC', 'the modes are Node,RBAC'],
  ['start', '--port=010 --processes=03 --inspect=09229', '--port: 010 is read as the octal form of 8.'],
  ['start', '--audit-log-maxbackup=0', 'keeps every rotated log'],
  ['start', '--service-cluster-ip-range=10.0.0.0/32', 'add a ServiceCIDR'],
  ['start', '--service-cluster-ip-range=10.0.0.5/24', 'is 10.0.0.0/24, and its first address is 10.0.0.1'],
  ['start', '--bind-address=', 'give 0.0.0.0'],
  ['start', '--advertise-address=0.0.0.0', 'stands for the default'],
  ['start', '--requestheader-allowed-names="a,b"', 'gives ["a,b"]'],
  ['dev', '--audit-log-path=a.log --audit-policy-file=p', '--audit-log-path: no effect'],
] as const)('%s %s prints one notice', (command, line, notice) => {
  expect(localNotices(command, parse(line))).toEqual([expect.stringContaining(notice)]);
});

describe('a command that stores settings', () => {
  function run(line: string): { args: string[]; given: object; settings: object } {
    const command = new Command().exitOverride().argument('[name]').option('--data <dir>');
    const flags = declareSettingFlags(command);
    command.parse(line.split(' '), { from: 'user' });
    return { args: command.args, given: flags().given, settings: settingsOf(flags()) };
  }

  test('has the same syntax, and stores no flag without effect', () => {
    expect(run('--allow_privileged team --data d --event-ttl 0 --etcd-cafile=')).toEqual({
      args: ['team'],
      given: { 'allow-privileged': 'true', 'event-ttl': '0' },
      settings: { allowPrivileged: true, eventTTLSeconds: 0 },
    });
  });

  test('removes a stored file for an empty value', () => {
    expect(run('--audit-webhook-config-file= --client-ca-file=').settings).toEqual({
      auditLog: true,
      auditWebhook: null,
      clientCA: '',
    });
  });

  test.each([
    ['--bind-address=::1', 'only to gunwale start'],
    ['--audit-log-maxage=1', 'no disk'],
    ['--encryption-provider-config=e', 'not supported'],
  ])('refuses %s', (line, message) => {
    expect(() => run(line)).toThrow(message);
  });
});
