// Runs a command with KUBECONFIG set to a new cluster and kubectl on PATH. As a program of its own, it lets the
// cluster and the command share a network namespace.
// usage: with-cluster.ts [FLAG OF npm start]... -- COMMAND...
import { join } from 'node:path';
import { startLocalCluster } from '../support/local-cluster.ts';
import { CHECKOUT, execute } from './execute.ts';
import { kubectlEnvironment } from './kubectl.ts';

const separator = process.argv.indexOf('--');
const [program, ...args] = process.argv.slice(separator + 1);
if (separator < 0 || program === undefined) throw new Error('usage: with-cluster.ts [FLAG]... -- COMMAND...');

const kubectl = kubectlEnvironment(join(CHECKOUT, 'node_modules'), join(CHECKOUT, 'node_modules/.cache/gunwale'));
const cluster = await startLocalCluster(process.argv.slice(2, separator));
try {
  const env = { KUBECONFIG: cluster.run().kubeconfig, ...kubectl };
  const { error } = await execute([program, ...args], { cwd: process.cwd(), env });
  if (error !== undefined) {
    console.error(`${program}: ${error}. Output of the cluster:\n${cluster.output()}`);
    process.exitCode = 1;
  }
} finally {
  await cluster.stop();
  cluster.remove();
}
