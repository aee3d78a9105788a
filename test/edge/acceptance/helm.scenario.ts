import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { getJson, kubectl } from '../../e2e/kubectl.ts';
import { findHelm } from './helm.ts';

const CHART = join(import.meta.dirname, 'testdata/chart');
const NAMESPACE = '--namespace=helm';

const helm = (...args: string[]) =>
  execFileSync(findHelm() ?? 'helm', [...args, NAMESPACE], { encoding: 'utf8', stdio: 'pipe' });
const spec = () => getJson(['greeting', 'demo', NAMESPACE]).spec;
const installed = () => kubectl(['get', 'greetings,deployments,services,roles,secrets', '-o', 'name', NAMESPACE]);

test('install creates the CRD, runs the hook and applies the chart', () => {
  expect(helm('install', 'demo', CHART, '--create-namespace')).toContain('STATUS: deployed');
  expect(spec()).toEqual({ text: 'hello' });
  expect(getJson(['configmap', 'demo-hook', NAMESPACE]).data).toEqual({ minor: '36' });
  expect(installed()).toContain('service/demo');
});

test('upgrade changes and prunes objects', () => {
  helm('upgrade', 'demo', CHART, '--set', 'text=ahoy,service=false');
  expect(spec()).toEqual({ text: 'ahoy' });
  expect(installed()).not.toContain('service/demo');
});

test('an upgrade that the schema rejects fails, and rollback restores the first revision', () => {
  expect(() => helm('upgrade', 'demo', CHART, '--set', 'text=far-too-long')).toThrow('spec.text');
  helm('rollback', 'demo', '1');
  expect(spec()).toEqual({ text: 'hello' });
  const history = JSON.parse(helm('history', 'demo', '-o', 'json')) as { status: string }[];
  expect(history.map(({ status }) => status)).toEqual(['superseded', 'superseded', 'failed', 'deployed']);
});

test('uninstall waits until the objects are gone', () => {
  helm('uninstall', 'demo', '--wait', '--cascade=foreground');
  expect(installed()).toBe('');
});
