/** kubectl and helm for the benchmarks, from the same sources as for the suites. */
import { join } from 'node:path';
import { findHelm, helmSource } from '../edge/acceptance/helm.ts';
import { CHECKOUT, execute } from '../runner/execute.ts';
import { kubectlEnvironment } from '../runner/kubectl.ts';
import { node } from '../runner/suite.ts';

/** Puts a kubectl on this process's PATH, unless one is there. */
export function provideKubectl(): void {
  const modules = join(CHECKOUT, 'node_modules');
  Object.assign(process.env, kubectlEnvironment(modules, join(modules, '.cache/gunwale')));
}

/** Returns the helm to run. Installing it needs the network. */
export async function provideHelm(): Promise<string> {
  if (findHelm() === undefined) await execute(node('test/edge/acceptance/install-helm.ts'));
  const helm = findHelm();
  if (helm === undefined) throw new Error(helmSource.met() ? 'could not install helm' : `needs ${helmSource.name}`);
  return helm;
}
