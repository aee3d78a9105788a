import { startLocalCluster } from '../support/local-cluster.ts';
import { execute } from './execute.ts';

const separator = process.argv.indexOf('--');
const [program, ...args] = process.argv.slice(separator + 1);
if (separator < 0 || program === undefined) throw new Error('usage: with-cluster.ts [FLAG]... -- COMMAND...');

const cluster = await startLocalCluster(process.argv.slice(2, separator));
try {
  const env = { KUBECONFIG: cluster.run().kubeconfig };
  const { error } = await execute([program, ...args], { cwd: process.cwd(), env });
  if (error !== undefined) {
    console.error(`${program}: ${error}. Output of the cluster:\n${cluster.output()}`);
    process.exitCode = 1;
  }
} finally {
  await cluster.stop();
  cluster.remove();
}
