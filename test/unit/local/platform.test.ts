import { existsSync, globSync, readFileSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { declareClientCommands, emptyProgram } from '../../../src/cli/commands.ts';
import { PACKAGE_COMMANDS } from '../../../src/cli/package-commands.ts';
import { createProgram } from '../../../src/cli/program.ts';
import { withLock } from '../../../src/local/build/build-lock.mjs';
import { splitCommandLine } from '../../../src/local/platform/process-info.ts';
import { projectFile } from '../../../src/local/project.ts';
import { temporaryFolder } from '../../support/temporary.ts';

test('only the platform folder tells operating systems apart', () => {
  const pattern = /process\.platform|[`']\/(proc|tmp|bin)\b|symlinkSync|kill\(-/;
  const files = globSync('src/{local,cli,testing,action,egress}/**/*.{ts,mjs}', { cwd: projectFile() });
  const folders = files
    // That program runs only in a Linux container.
    .filter((file) => join(file, '..') !== join('src/cli/container-node'))
    .filter((file) => pattern.test(readFileSync(projectFile(file), 'utf8')))
    .map((file) => join(file, '..'));
  expect(new Set(folders)).toEqual(new Set([join('src/local/platform')]));
});

test('a Windows command line is split into arguments', () => {
  expect(splitCommandLine('"C:\\Program Files\\node.exe"  dev --env-file="a b" ""')).toEqual([
    'C:\\Program Files\\node.exe',
    'dev',
    '--env-file=a b',
    '',
  ]);
});

test('a build takes over a lock that a crash has left empty', async () => {
  const root = temporaryFolder({ 'build/bundle.pid': '' });
  const lock = join(root, 'build/bundle.pid');
  utimesSync(lock, 0, 0);
  let held = '';
  await withLock(root, 'bundle', expect.unreachable, async () => {
    held = readFileSync(lock, 'utf8');
  });
  expect([held, existsSync(lock)]).toEqual([String(process.pid), false]);
});

test('the standalone client has each command, or names it as one of the package', () => {
  const [client, full] = [emptyProgram(), createProgram()];
  declareClientCommands(client);
  const [own, all] = [client, full].map((program) =>
    program
      .createHelp()
      .visibleCommands(program)
      .map((command) => command.name()),
  );
  expect([...own!, ...PACKAGE_COMMANDS].sort()).toEqual(all!.sort());
});
