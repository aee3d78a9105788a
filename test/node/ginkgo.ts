/** Runs tests of Kubernetes' e2e suite by name. */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BINARIES } from '../reference/release.ts';
import { execute } from '../runner/execute.ts';
import { kubernetesSource } from '../upstream/programs.ts';
import { run } from './run.ts';

const E2E = join(BINARIES, 'e2e.test');

interface SpecReport {
  ContainerHierarchyTexts: string[] | null;
  LeafNodeText: string;
  State: string;
  Failure?: { Message: string };
}

export async function conformanceTests(): Promise<string[]> {
  const listed = await run([E2E, '--list-tests']);
  return [...listed.matchAll(/^ *\S+:\d+: (.*\[Conformance\].*)/gm)].map(([, name]) => name!).sort();
}

/** Keeps e2e.log and report.json in `folder`. Returns the message of each test that did not pass, by name. */
export async function runTests(
  names: readonly string[],
  kubeconfig: string,
  processes: number,
  folder: string,
): Promise<Map<string, string>> {
  mkdirSync(folder);
  const [list, report, log] = [join(folder, 'names.txt'), join(folder, 'report.json'), join(folder, 'e2e.log')];
  writeFileSync(list, names.join('\n'));
  console.log(`${names.length} tests, ${processes} at a time. Log: ${log}`);
  await execute(
    [
      join(BINARIES, 'ginkgo'),
      ...['run', `--procs=${processes}`, '--no-color', '--silence-skips', '--timeout=6h', '--seed=1'],
      ...['--json-report=report.json', `--output-dir=${folder}`, '--focus=\\[Conformance\\]', '--label-filter=chosen'],
      ...[E2E, '--', `--only=${list}`, '--test-timeout=20m', '--provider=skeleton', `--kubeconfig=${kubeconfig}`],
      ...[`--kubectl-path=${BINARIES}/kubectl`, `--repo-root=${kubernetesSource()}`],
      ...['--disable-log-dump', `--e2e-output-dir=${folder}`],
    ],
    { env: { HOME: folder }, print: (text) => appendFileSync(log, text) },
  );
  if (!existsSync(report)) throw new Error(`ginkgo wrote no report:\n${readFileSync(log, 'utf8').slice(-2000)}`);
  const [{ SpecReports }] = JSON.parse(readFileSync(report, 'utf8')) as [{ SpecReports: SpecReport[] }];
  const specs = new Map(
    SpecReports.map((spec) => [[...(spec.ContainerHierarchyTexts ?? []), spec.LeafNodeText].join(' '), spec]),
  );
  const failed = names.filter((name) => specs.get(name)?.State !== 'passed');
  return new Map(failed.map((name) => [name, specs.get(name)?.Failure?.Message ?? 'did not run']));
}
