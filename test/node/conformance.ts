// Kubernetes' conformance tests on two real nodes. Run it through test/runner/network.sh, after prepare.ts.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Argument, Command } from 'commander';
import { integer } from '../edge/flags.ts';
import { finish, requireTests, result } from '../runner/result.ts';
import { conformanceImages } from './conformance-images.ts';
import { conformanceTests, runTests } from './ginkgo.ts';
import { SERVERS } from './servers.ts';
import { startTestbed, type TestbedOptions } from './testbed.ts';

const program = new Command('conformance.ts')
  .addArgument(new Argument('<SERVER>').choices(Object.keys(SERVERS)))
  .option('--serial', 'the [Serial] tests in place of the others')
  .option('--focus <REGEXP>', 'only tests with such a name', '')
  .option('--procs <N>', 'tests at a time', integer(1, 64), 12)
  .option('--no-retry', 'do not run failed tests again')
  .option('--out <DIR>', 'new folder for logs and data')
  .parse();
const server = program.args[0] as TestbedOptions['server'];
const options = program.opts<{ serial?: true; focus: string; procs: number; retry: boolean; out?: string }>();

const all = await conformanceTests();
const chosen = all.filter(
  (name) => name.includes('[Serial]') === (options.serial ?? false) && new RegExp(options.focus).test(name),
);
const names = chosen;

const out = resolve(options.out ?? mkdtempSync(join(tmpdir(), 'gunwale-conformance-')));
await using testbed = await startTestbed({
  server,
  realControllers: server !== 'edge',
  nodes: 2,
  kubelet: '1.36',
  images: [await conformanceImages()],
  // One test waits for two compactions.
  flags: ['--etcd-compaction-interval=2m'],
  out,
});
const { kubeconfig } = testbed.server;
const first = await runTests(names, kubeconfig, options.serial ? 1 : options.procs, join(out, 'first'));
for (const [name, message] of first) console.log(`${name}\n    ${message.slice(0, 500).replaceAll('\n', '\n    ')}`);
const last =
  options.retry && first.size > 0 ? await runTests([...first.keys()], kubeconfig, 1, join(out, 'again')) : first;
const retried = [...first.keys()].filter((name) => !last.has(name));
finish(requireTests(result({ passed: names.length - last.size, failures: [...last.keys()], retried })));
