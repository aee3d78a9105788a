import { join } from 'node:path';
import { CHECKOUT } from '../runner/execute.ts';
import { program, python } from '../runner/requirements.ts';
import { type Result, requireTests, result } from '../runner/result.ts';
import { node, type Suite, withCluster } from '../runner/suite.ts';

const here = import.meta.dirname;
const VENV = join(CHECKOUT, 'node_modules/.cache/python-client');
const PYTHON = join(VENV, 'bin/python');

/** Reads the output of `go test -v`, subtests included. */
export function parseGoTests(stdout: string): Result {
  const names = (verdict: string): string[] =>
    [...stdout.matchAll(new RegExp(`^ *--- ${verdict}: (\\S+)`, 'gm'))].map((match) => match[1]!);
  return requireTests(result({ passed: names('PASS').length, failures: names('FAIL'), skipped: names('SKIP') }));
}

function goSuite(name: string, folder: string): Suite {
  return {
    name,
    cwd: join(here, folder),
    requires: [program('go')],
    prepare: [['go', 'mod', 'download']],
    command: withCluster([], ['go', 'test', '-count=1', '-vet=off', '-timeout=12m', '-v', './...']),
    parse: parseGoTests,
    isolate: true,
  };
}

/** Kubernetes' client libraries and a controller-runtime operator, each against a new cluster. */
export const clientSuites: readonly Suite[] = [
  { name: 'client-node', command: withCluster([], node('test/clients/node/main.ts')), isolate: true },
  goSuite('client-go', 'go'),
  goSuite('operator', 'operator'),
  {
    name: 'python',
    requires: [python],
    prepare: [
      ['python3', '-m', 'venv', VENV],
      [PYTHON, '-m', 'pip', 'install', '--quiet', '--requirement', join(here, 'python/requirements.txt')],
    ],
    command: withCluster([], [PYTHON, join(here, 'python/main.py')]),
    isolate: true,
  },
];
