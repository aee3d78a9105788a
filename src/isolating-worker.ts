/** The entry point of `gunwale deploy --isolate-clusters`: the Worker, plus the script that each cluster's isolate runs. */
import text from '../build/cluster.txt';
import { clusterScript } from './deployment/isolates/script.ts';

export { ClusterGateway } from './deployment/isolates/gateway.ts';
export * from './worker.ts';
export { default } from './worker.ts';

clusterScript.text = text;
