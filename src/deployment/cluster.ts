import type { TenantUid } from '../api/identity.ts';
import type { Keyspace } from '../protocol/keyspace.ts';
import type { ClientRequest } from '../request/client-request.ts';
import type { Server } from '../server.ts';

/** What an isolate holds of a cluster, wherever its settings come from. */
export interface Cluster {
  readonly tenant: TenantUid;
  keyspace(): Keyspace;
  /** The server for the settings now in force. */
  currentServer(): Promise<Server>;
  /** The same by a passive read, which leaves an idle cluster idle. */
  passiveServer(): Promise<Server>;
  /** Serves the Kubernetes API. */
  fetch(request: ClientRequest): Promise<Response>;
  /** Serves the operator's route. */
  manage(request: ClientRequest): Promise<Response>;
}
