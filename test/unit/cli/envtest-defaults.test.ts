import { expect, test } from 'vitest';
import { envtestDefaults, envtestVersion } from '../../../src/local/envtest/defaults.ts';
import { parseFlags } from '../../../src/local/flags/parse.ts';
import { parseOptions } from '../../../src/local/options.ts';

const optionsOf = (...args: string[]): ReturnType<typeof parseOptions> =>
  parseOptions([...envtestDefaults(parseFlags(args), {}), ...args]);

test("a suite's flags replace the defaults", () => {
  expect(optionsOf().given).toMatchObject({ 'allow-privileged': 'false', 'control-loops': 'none' });
  const given = { 'allow-privileged': 'true', 'control-loops': 'all', 'authorization-mode': 'RBAC' };
  expect(optionsOf(...Object.entries(given).map(([name, value]) => `--${name}=${value}`)).given).toMatchObject(given);
  expect(optionsOf('--authorization-config=file').given).not.toHaveProperty('authorization-mode');
});

test('NodeRestriction is off unless it is asked for', () => {
  const disabled = (flag: string): readonly string[] => optionsOf(flag).admissionPlugins.disable;
  expect(disabled('--disable-admission-plugins=ServiceAccount')).toEqual(['NodeRestriction', 'ServiceAccount']);
  expect(disabled('--enable-admission-plugins=NodeRestriction')).toEqual([]);
  expect(disabled('--admission-control=NodeRestriction')).not.toContain('NodeRestriction');
});

test('GUNWALE_ENVTEST_GC takes only a boolean', () => {
  expect(() => envtestDefaults(parseFlags([]), { GUNWALE_ENVTEST_GC: 'all' })).toThrow('must be true or false');
});

test('GUNWALE_ENVTEST_VERSION selects the release, unless the suite does', () => {
  const flags = (text: string, ...args: string[]): string[] =>
    envtestVersion(parseFlags(args), { GUNWALE_ENVTEST_VERSION: text });
  expect(flags('1.37.x')).toEqual(['--kubernetes-version=1.37']);
  expect([...flags(''), ...flags('1.37', '--emulated-version=1.36')]).toEqual([]);
  expect(() => flags('1.30')).toThrow('GUNWALE_ENVTEST_VERSION is "1.30", but the supported');
});
