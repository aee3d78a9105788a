// Lets a test file run `kubectl` and `$KUBECTL` on a machine that has none.
import { join } from 'node:path';
import { nodeModules } from '../../../src/local/project.ts';
import { kubectlEnvironment } from '../kubectl.ts';

Object.assign(process.env, kubectlEnvironment(nodeModules, join(nodeModules, '.cache/gunwale')));
