import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lastRelease, openDataFolder, readRecord, updateRecord } from '../../../../src/local/data/data-folder.ts';
import type { ParsedFlags, Settings } from '../../../../src/local/flags/group.ts';
import { noticesOf, parseFlags } from '../../../../src/local/flags/parse.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { settingsOf, settingsWithDefaults } from '../../../../src/local/settings.ts';
import { warningTexts } from '../../../../src/util/warning-header.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

const settings = (line: string, existing?: ParsedFlags['existing']): Settings =>
  settingsOf({ ...parseFlags(line.split(' ')), existing });

test.each([
  '--kubernetes-version=1.37',
  '--kubernetes-version v1.37',
  '--kubernetes-version=1.37.0',
  '--kubernetes-version=1.37.x',
  '--kubernetes-version=v1.37.3+gunwale',
  '--emulated-version=kube=1.37 --min-compatibility-version=1.36 --show-hidden-metrics-for-version=1.36',
  '--emulated-version=1.37 --kubernetes-version=1.37.3',
])('%s selects 1.37', (line) => {
  expect(settings(line)).toEqual({ kubernetesVersion: '1.37' });
});

test.each(['--event-ttl=1h', '--emulated-version=', '--min-compatibility-version=1.36'])(
  '%s sets no version',
  (line) => {
    expect(settings(line, 'unknown')).not.toHaveProperty('kubernetesVersion');
  },
);

test.each(['', '1', '1.3', '1.35', '1.38.0', '1.370', 'latest', '1.37.3.1', '1.37-rc.1'])(
  '%j is no version',
  (text) => {
    expect(() => parseFlags([`--kubernetes-version=${text}`])).toThrow(
      'the supported Kubernetes versions are 1.36, 1.37',
    );
  },
);

test.each(['--kubernetes-version=1.36 --emulated-version=1.37', '--emulated-version=1.36,1.37'])(
  '%s conflicts',
  (line) => {
    expect(() => settings(line)).toThrow('must name one release, not 1.36 and 1.37');
  },
);

test('another patch version draws a notice', () => {
  const notices = (text: string): string[] => noticesOf(parseFlags([`--kubernetes-version=${text}`]));
  expect(notices('1.37.1')).toEqual(['--kubernetes-version: 1.37 is served as 1.37.3.']);
  expect(['1.37', '1.37.3', '1.37.x'].flatMap(notices)).toEqual([]);
});

test.each([
  ['--feature-gates=HPAGeneration=true', '1.37', '1.36', 'unrecognized feature gate: HPAGeneration'],
  ['--feature-gates=HostnameOverride=false', '1.36', '1.37', 'feature is locked to true'],
  ['--runtime-config=storagemigration.k8s.io/v1=false', '1.37', '1.36', 'has not been registered'],
  ['--runtime-config=scheduling.k8s.io/v1alpha2=false', '1.36', '1.37', 'has not been registered'],
  ['--disable-admission-plugins=JobValidation', '1.36', '1.37', 'unknown admission plugin: JobValidation'],
  ['--min-compatibility-version=1.35', '1.36', '1.37', 'must be 1.36 for Kubernetes 1.37'],
  ['--show-hidden-metrics-for-version=1.36', '1.37', '1.36', 'must be 1.35 for Kubernetes 1.36'],
] as const)('%s is valid for %s, not for %s', (flag, valid, invalid, message) => {
  expect(settings(flag, 'unknown')).toEqual(settings(flag, valid));
  expect(settings(`${flag} --kubernetes-version=${valid}`, invalid).kubernetesVersion).toBe(valid);
  expect(() => settings(flag, invalid)).toThrow(message);
  expect(() => settings(`${flag} --kubernetes-version=${invalid}`, valid)).toThrow(`valid for Kubernetes ${valid}`);
});

test('flags that no single release accepts give the reason of each', () => {
  expect(() => settings('--feature-gates=HPAGeneration=true,HostnameOverride=false', 'unknown')).toThrow(
    /^Kubernetes 1\.36: .*HPAGeneration\.\nKubernetes 1\.37: .*locked to true\.$/,
  );
});

test('a data folder has a newer format only while older launchers would serve the wrong release', () => {
  const data = join(temporaryFolder(), 'data');
  const file = join(data, 'cluster.json');
  expect(lastRelease(data)).toBeUndefined();
  openDataFolder(parseOptions(['--data', data]), 1);
  updateRecord(data, { kubernetesVersion: '1.37' });
  updateRecord(data, { format: 3 });
  expect([lastRelease(data), readRecord(file).format]).toEqual(['1.37', 4]);
  updateRecord(data, { kubernetesVersion: '1.36' });
  expect([lastRelease(data), readRecord(file).format]).toEqual(['1.36', 3]);
  writeFileSync(file, readFileSync(file, 'utf8').replace('"1.36"', '"1.99"'));
  expect(() => lastRelease(data)).toThrow('holds a cluster of Kubernetes 1.99');
});

test('joined Warning headers are split and unquoted', () => {
  expect(warningTexts('299 - "a, 299 - \\"b\\"", 299 - "c\\\\"')).toEqual(['a, 299 - "b"', 'c\\']);
  expect(warningTexts(undefined)).toEqual([]);
});

test("expressions in configuration files are compiled with the release's CEL libraries", () => {
  const jwt = {
    issuer: { url: 'https://issuer.test', audiences: ['a'] },
    claimMappings: { username: { claim: 'sub', prefix: '' } },
    userValidationRules: [{ expression: "user.groups.includes('staff')" }],
  };
  const config = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'AuthenticationConfiguration', jwt: [jwt] };
  const flag = `--authentication-config=${join(temporaryFolder({ config: JSON.stringify(config) }), 'config')}`;
  expect(() => settings(flag)).toThrow('includes');
  expect(settings(flag, 'unknown')).toEqual(settings(flag, '1.37'));
  expect(settingsWithDefaults({ ...parseFlags([flag]), existing: 'unknown' }).kubernetesVersion).toBe('1.37');
});
