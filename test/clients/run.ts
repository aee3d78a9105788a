// usage: run.ts [client-node] [client-go] [operator] [controller-runtime] [python]
//               [kubeadm-1.34] [kubeadm-1.36] [systemd] [software] [software-edge]   (default: all)
import { finish } from '../runner/result.ts';
import { runSuites } from '../runner/run-suites.ts';
import { select } from '../runner/suite.ts';
import { clientSuites, nodeClientSuites } from './suites.ts';

finish(await runSuites(select([...clientSuites, ...nodeClientSuites], process.argv.slice(2))));
