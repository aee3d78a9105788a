// `npm run test:edge [-- FILTER...]`: runs the tests of this folder. Arguments go to vitest.
import { program } from '../runner/requirements.ts';
import { finish } from '../runner/result.ts';
import { runSuites } from '../runner/run-suites.ts';
import { withoutOldSuffixes } from '../runner/test-files.ts';
import { edgeTests } from './suites.ts';

finish(
  await runSuites([
    {
      ...edgeTests('edge', 'The chosen tests on the rig', withoutOldSuffixes(process.argv.slice(2))),
      requires: [program('script')],
    },
  ]),
);
