/** Kubernetes' programs and source, from the Go modules that test/reference/go.mod pins. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { CHECKOUT, type Command } from '../runner/execute.ts';

export const REFERENCE_MODULE = join(CHECKOUT, 'test/reference');

/** Builds those of the programs that are not in the cache. Needs Go and the network. */
export const buildPrograms = (names: readonly string[]): Command => [
  'bash',
  join(REFERENCE_MODULE, 'build.sh'),
  ...names,
];

/** The programs may be cached while Go's module cache is empty, so a suite that reads the source also runs this. */
export const downloadSource: Command = ['go', '-C', REFERENCE_MODULE, 'mod', 'download', 'k8s.io/kubernetes'];

/** The folder that {@link downloadSource} fills. */
export function kubernetesSource(): string {
  const args = ['list', '-m', '-f', '{{.Dir}}', 'k8s.io/kubernetes'];
  return execFileSync('go', args, { cwd: REFERENCE_MODULE, encoding: 'utf8' }).trim();
}
