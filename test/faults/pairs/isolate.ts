/** All that the suite uses of the server. code.ts loads this file once for each isolate, from a release or the checkout. */
export { Replica } from '../../../durable-objects/replica.ts';
export { generateRootKey, operatorToken } from '../../../src/apiserver/tenants/root-key.ts';
export { IsolateDeployment } from '../../../src/deployment/deployment.ts';
export { purge } from '../../../src/deployment/purge.ts';
export { errorResponse, Router } from '../../../src/deployment/router.ts';
export { Client } from '../../../src/keyspace/client/client.ts';
export { keyspaceClient } from '../../../src/keyspace/connect.ts';
export { shardRoute } from '../../../src/keyspace/routing/tenant-routes.ts';
export { RUNTIME } from '../../../src/keyspace/shared/dependencies.ts';
export { readCluster } from '../../../src/management/lifecycle/objects.ts';
export { reconcileHere } from '../../../src/management/lifecycle/runs/reconcile.ts';
export { ClusterScheduler } from '../../../src/management/lifecycle/runs/scheduler.ts';
export { isStopOnly, tenantUidFor } from '../../../src/management/lifecycle/runs/target.ts';
