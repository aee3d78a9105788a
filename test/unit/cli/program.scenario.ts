import { readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { readGiven } from '../../../src/local/files/files.ts';
import { projectFolder } from '../../../src/local/project.ts';
import { gunwale, outputOf } from '../../e2e/cli/run.ts';
import { temporaryFolder } from '../../support/temporary.ts';

test.each(['start', 'run', 'envtest', 'dev', 'egress', 'login', 'deploy', 'destroy', 'doctor', 'replicas', 'cluster'])(
  '%s has --help',
  async (name) => {
    expect(await outputOf(gunwale([name, '--help'], temporaryFolder()))).toMatch(new RegExp(`^usage: .*${name}`, 'i'));
  },
);

test.each([
  [['deplyo'], 'Did you mean deploy?'],
  [['start', '--prot', '1'], 'gunwale: Unknown argument --prot'],
  [['doctor'], 'gunwale: No cluster runs on'],
  [['replicas', 'replace'], 'gunwale: Usage: gunwale replicas'],
])('%j fails with a message on stderr', async (args, message) => {
  expect(await gunwale(args, temporaryFolder()).ended).toEqual({
    code: 1,
    stdout: '',
    stderr: expect.stringContaining(message),
  });
});

test.each(['utf8', 'utf16le'] as const)('a %s file with a byte order mark reads as plain text', (encoding) => {
  const path = join(temporaryFolder(), 'tokens.csv');
  writeFileSync(path, '\uFEFFtoken,zoë,1', encoding);
  expect(readGiven('token file', path)).toBe('token,zoë,1');
});

test.each([
  ['token: SECRET: x', 'line 5'],
  ['token:SECRET', 'users.0.user'],
])('the error for a kubeconfig with "%s" gives the place and not the token', async (line, place) => {
  const folder = temporaryFolder({ config: `clusters: []\nusers:\n- name: a\n  user:\n    ${line}\n` });
  const { stderr } = await gunwale(['doctor', '--kubeconfig=config'], folder).ended;
  expect(stderr).toContain(place);
  expect(stderr).not.toContain('SECRET');
});

test('a command loads no large package that it does not use', async () => {
  // Only a kubeconfig that kubectl's rules reject goes to the YAML package.
  const folder = temporaryFolder({ config: 'clusters: [' });
  const { stderr } = await gunwale(['cluster', 'list', '--kubeconfig=config'], folder, { NODE_DEBUG: 'module' }).ended;
  const loaded = ['yaml', 'ws', '@peculiar/x509'].filter((name) => stderr.includes(`node_modules/${name}/`));
  expect(loaded).toEqual(['yaml']);
});

test('the bundle imports at its start only what every command needs and Node.js 20 has', async () => {
  await outputOf(gunwale(['--version'], temporaryFolder()));
  const bundle = readFileSync(join(projectFolder, 'build/local.mjs'), 'utf8').replaceAll('\\\n', '');
  const imported = new Set(bundle.match(/(?<=[}\s]from\s?")[\w@:/.-]+(?=";)/g));
  expect([...imported].filter((name) => !isBuiltin(name) || name === 'node:sqlite')).toEqual(['commander']);
});

test('a signal to the launcher reaches its script', async () => {
  const source = "process.on('SIGTERM', () => process.exit(7)); setTimeout(() => {}, 120_000); console.log('up');";
  const folder = temporaryFolder({ 'script.mjs': source });
  const running = gunwale(['script', relative(projectFolder, join(folder, 'script.mjs'))], folder);
  await running.printed('up');
  running.child.kill('SIGTERM');
  expect((await running.ended).code).toBe(7);
});
