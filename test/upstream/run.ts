// Manifests of real projects, and Kubernetes' own kubectl and conformance suites, each against a new cluster.
// usage: run.ts [manifests] [kubectl|kubectl=all|kubectl=FUNCTION,…] [e2e[=REGEXP]] [e2e-builtin[=REGEXP]]
//   [e2e-beyond[=REGEXP]]   (default: manifests kubectl)
import { finish } from '../runner/result.ts';
import { runSuites } from '../runner/run-suites.ts';
import { upstreamSuite } from './suites.ts';

const args = process.argv.slice(2);
const suites = (args.length > 0 ? args : ['manifests', 'kubectl']).map((arg) => {
  const [name = '', ...choice] = arg.split('=');
  return upstreamSuite(name, choice.join('='));
});
finish(await runSuites(suites));
