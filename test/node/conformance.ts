// Kubernetes' conformance tests on two real nodes. Run it through test/runner/network.sh, after prepare.ts.

import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Argument, Command } from 'commander';
import { startContainerCluster } from '../containers/cluster.ts';
import { integer } from '../edge/flags.ts';
import { RELEASE } from '../reference/release.ts';
import { finish, result } from '../runner/result.ts';
import { kubernetesSource } from '../upstream/programs.ts';
import { EXCEPTIONS, type Exception } from './conformance-exceptions.ts';
import { conformanceImages } from './conformance-images.ts';
import { conformanceTests, runTests } from './ginkgo.ts';
import { baseImages } from './images.ts';
import { SERVICE_RANGE } from './network.ts';
import { usePresentImages } from './pull-policy.ts';
import { SERVERS } from './servers.ts';
import { startTestbed, type TestbedOptions } from './testbed.ts';

const program = new Command('conformance.ts')
  .addArgument(new Argument('<SERVER>').choices([...Object.keys(SERVERS), 'containers']))
  .option('--serial', 'the [Serial] tests in place of the others')
  .option('--workload-controllers', "Gunwale's controllers under npm start too, as on the edge rig")
  .option('--focus <REGEXP>', 'only tests with such a name', '')
  .option('--procs <N>', 'tests at a time', integer(1, 64), 12)
  .option('--exceptions', 'also the tests that are known to fail')
  .option('--no-retry', 'do not run failed tests again')
  .option('--out <DIR>', 'new folder for logs and data')
  .parse();
const server = program.args[0] as TestbedOptions['server'] | 'containers';
const options = program.opts<{
  serial?: true;
  exceptions?: true;
  workloadControllers?: true;
  focus: string;
  procs: number;
  retry: boolean;
  out?: string;
}>();

const exceptionOf = (name: string): Exception | undefined =>
  EXCEPTIONS.find(({ test, passesOn }) => name.includes(test) && passesOn !== server);

const all = await conformanceTests();
const published = readFileSync(join(kubernetesSource(), 'test/conformance/testdata/conformance.yaml'), 'utf8');
const count = published.match(/^ {2}codename: /gm)!.length;
if (all.length !== count) program.error(`e2e.test has ${all.length} of the release's ${count} conformance tests.`);
const chosen = all.filter(
  (name) => name.includes('[Serial]') === (options.serial ?? false) && new RegExp(options.focus).test(name),
);
const excepted = options.exceptions ? [] : chosen.filter(exceptionOf);
const names = chosen.filter((name) => !excepted.includes(name));
if (names.length === 0) program.error('No test to run has such a name.');

const out = resolve(options.out ?? mkdtempSync(join(tmpdir(), 'gunwale-conformance-')));
// One test waits for two compactions.
const flags = ['--etcd-compaction-interval=2m'];
const images = [await conformanceImages()];
await using testbed =
  server === 'containers'
    ? await startContainerCluster(
        out,
        [...flags, `--service-cluster-ip-range=${SERVICE_RANGE}`],
        [await baseImages(RELEASE), ...images],
        images[0]!,
      )
    : await startTestbed({
        server,
        realControllers: server === 'reference' || (server === 'local' && !options.workloadControllers),
        nodes: 2,
        kubelet: RELEASE,
        images,
        flags,
        out,
      });
await usePresentImages(testbed.kubectl);
const { kubeconfig } = testbed;
const first = await runTests(names, kubeconfig, options.serial ? 1 : options.procs, join(out, 'first'));
for (const [name, message] of first) console.log(`${name}\n    ${message.slice(0, 500).replaceAll('\n', '\n    ')}`);
const last =
  options.retry && first.size > 0 ? await runTests([...first.keys()], kubeconfig, 1, join(out, 'again')) : first;
const retried = [...first.keys()].filter((name) => !last.has(name));
const skipped = excepted.map((name) => `${name}: ${exceptionOf(name)!.cause}`);
finish(result({ passed: names.length - last.size, failures: [...last.keys()], retried, skipped }));
