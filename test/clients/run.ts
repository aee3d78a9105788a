// usage: run.ts [client-node] [client-go] [operator] [controller-runtime] [python]   (default: all)
import { finish } from '../runner/result.ts';
import { runSuites, select } from '../runner/suite.ts';
import { clientSuites } from './suites.ts';

finish(await runSuites(select(clientSuites, process.argv.slice(2))));
