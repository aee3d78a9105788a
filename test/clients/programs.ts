/** Where the suites install Kubernetes' client libraries, and how. */
import { join } from 'node:path';
import { CHECKOUT, type Command } from '../runner/execute.ts';

const here = import.meta.dirname;
const CACHE = join(CHECKOUT, 'node_modules/.cache');
const VENV = join(CACHE, 'python-client');

export const PYTHON = join(VENV, 'bin/python');
export const JAVA_LIBRARIES = join(CACHE, 'java-client');
export const QUIET_GO_CLIENT = join(CACHE, 'quiet-go-client');

export const installPythonClient: readonly Command[] = [
  ['python3', '-m', 'venv', VENV],
  [PYTHON, '-m', 'pip', 'install', '--quiet', '--requirement', join(here, 'python/requirements.txt')],
];

export const installQuietClients: readonly Command[] = [
  ...installPythonClient,
  ['go', 'build', '-C', join(here, 'go'), '-o', QUIET_GO_CLIENT, './quiet'],
  [
    'mvn',
    '-q',
    '-f',
    join(here, 'java/pom.xml'),
    'dependency:copy-dependencies',
    `-DoutputDirectory=${JAVA_LIBRARIES}`,
  ],
];
