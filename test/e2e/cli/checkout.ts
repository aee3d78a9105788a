import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { projectFile } from '../../../src/local/project.ts';
import { launch, outputOf } from './run.ts';

/** PATH as in the user's shell, without the folders that npm adds. */
export const PATH = process.env
  .PATH!.split(delimiter)
  .filter((folder) => !folder.includes('node_modules'))
  .join(delimiter);

/** A fresh clone with the uncommitted changes, which shares the installed dependencies. */
export function copyCheckout(target: string): void {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const files = execFileSync('git', list, { cwd: projectFile(), encoding: 'utf8' }).split('\0');
  for (const file of files.filter((name) => name !== '' && existsSync(projectFile(name))))
    cpSync(projectFile(file), join(target, file), { preserveTimestamps: true });
  const git = (...args: string[]): unknown => execFileSync('git', args, { cwd: target, env: { PATH } });
  git('init', '--quiet');
  git('add', '.');
  git('-c', 'user.name=test', '-c', 'user.email=test@example.test', 'commit', '--quiet', '--message=copy');
  symlinkSync(projectFile('node_modules'), join(target, 'node_modules'));
}

export function kubectlIn(folder: string, kubeconfig: string, ...args: string[]): Promise<string> {
  return outputOf(launch([process.env.KUBECTL ?? 'kubectl', `--kubeconfig=${kubeconfig}`, ...args], folder));
}
