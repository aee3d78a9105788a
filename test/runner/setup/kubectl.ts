// Lets a test file run `kubectl` and `$KUBECTL` on a machine that has none.
import { projectFile } from '../../../src/local/project.ts';
import { kubectlEnvironment } from '../kubectl.ts';

Object.assign(process.env, kubectlEnvironment(projectFile('node_modules'), projectFile('node_modules/.cache/gunwale')));
