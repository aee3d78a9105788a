import { findHelm, helmSource } from '../edge/acceptance/helm.ts';
import { execute } from '../runner/execute.ts';
import { node } from '../runner/suite.ts';

/** Returns the helm to run. Installing it needs the network. */
export async function provideHelm(): Promise<string> {
  if (findHelm() === undefined) await execute(node('test/edge/acceptance/install-helm.ts'));
  const helm = findHelm();
  if (helm === undefined) throw new Error(helmSource.met() ? 'could not install helm' : `needs ${helmSource.name}`);
  return helm;
}
