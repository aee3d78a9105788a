/** Kubernetes' programs and source, from the Go modules of the release under test. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { REFERENCE_MODULE } from '../reference/release.ts';
import { CHECKOUT, type Command } from '../runner/execute.ts';

const BUILD = join(CHECKOUT, 'test/reference/build.sh');

/** Builds those of the programs that are not in the cache. Needs Go and the network. */
export const buildPrograms = (names: readonly string[]): Command => ['bash', BUILD, ...names];

/** The programs may be cached while Go's module cache is empty, so a suite that reads the source also runs this. */
export const downloadSource: Command = ['bash', BUILD, '--source'];

/** The folder that {@link downloadSource} fills. */
export function kubernetesSource(): string {
  const args = ['list', '-m', '-f', '{{.Dir}}', 'k8s.io/kubernetes'];
  return execFileSync('go', args, { cwd: REFERENCE_MODULE, encoding: 'utf8' }).trim();
}
