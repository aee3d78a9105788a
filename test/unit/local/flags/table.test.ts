import { expect, test } from 'vitest';
import { SETTING_NAMES } from '../../../../src/apiserver/config/index.ts';
import { flagzOf } from '../../../../src/local/flags/describe.ts';
import { parseFlags } from '../../../../src/local/flags/parse.ts';
import { flagTable, groups } from '../../../../src/local/flags/table.ts';
import { settingsWithDefaults } from '../../../../src/local/settings.ts';
import { referencePage } from './reference-page.ts';

test('no flag is declared twice', () => {
  expect(groups.flatMap(({ flags }) => Object.keys(flags))).toEqual([...flagTable.keys()]);
});

test('flags set only fields that the Worker reads', () => {
  expect(Object.keys(settingsWithDefaults(parseFlags([]))).filter((name) => !SETTING_NAMES.includes(name))).toEqual([]);
});

test('docs/flags.md is up to date', async () => {
  await expect(referencePage()).toMatchFileSnapshot('../../../../docs/flags.md');
});

test('/flagz has given and default values, without passwords', () => {
  const args = ['--port=1', '--port=2', '--event-ttl=1.5h', '--anonymous-auth=F', '--etcd-servers=https://a:b@etcd'];
  expect(flagzOf(parseFlags(args))).toMatchObject({
    'secure-port': '2',
    'event-ttl': '1h30m0s',
    'anonymous-auth': 'false',
    'authorization-mode': '[Node,RBAC]',
    'etcd-servers': '[https://etcd]',
    'token-auth-file': '',
  });
});
