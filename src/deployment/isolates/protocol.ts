/** What passes between the shared Worker and a cluster's own isolate. */

import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import type { TenantSecrets } from '../../apiserver/tenants/root-key.ts';
import type { TenantRef } from '../../apiserver/tenants/tenant.ts';
import type { Bindings } from '../../protocol/bindings.ts';
import type { Location } from '../../protocol/groups/placement.ts';
import type { ShutdownMessage } from '../../util/shutdown.ts';
import type { Call } from '../call.ts';

/** Sent with each request, so that a key rotation or a reloaded file needs no new isolate. */
export interface Grant {
  /** Changes with the other fields. */
  digest: string;
  /** Undefined in a deployment without a root key. */
  secrets: TenantSecrets | undefined;
  /** The text of the isolate's settings source. */
  settings: string | undefined;
}

export interface CallProps {
  ref: TenantRef;
  grant: Grant;
  access: Call['access'];
  /** As the client wrote it: a subrequest would resolve `..`. */
  url: string;
  method: string;
  cf: ClientRequest['cf'];
}

/** Set by the isolate on error responses, and removed by the Worker. A list of {@link Signal}s. */
export const SIGNALS_HEADER = 'gunwale-isolate';
/** Stands for `Content-Encoding: gzip` on a stream, so that the shared Worker can read its bytes without decompressing them. */
export const GZIP_HEADER = 'gunwale-gzip';
/** The cluster is deleted; its directory entry may be outdated; the body is the Status of a thrown error. */
export type Signal = 'deleted' | 'stale-route' | 'thrown';

/** The methods of the isolate's entry point, besides `fetch`. */
export interface IsolateCalls {
  reportMetrics(): Promise<void>;
  shutDown(message: ShutdownMessage): Promise<void>;
}

export const NAMESPACES = ['REPLICA', 'LOOPS', 'TELEMETRY', 'TUNNEL'] as const;
export const SERVICES = ['EGRESS', 'AUDIT_LOG', 'PROCESS_STATS', 'CREATIONS'] as const;

export interface ObjectTarget {
  binding: (typeof NAMESPACES)[number];
  name: string;
  location: Location | undefined;
}

export type Target = ObjectTarget | { binding: (typeof SERVICES)[number] };

/** On a request to the gateway: its {@link Target} as JSON. */
export const TARGET_HEADER = 'gunwale-target';

export type LogLevel = 'log' | 'warn' | 'error';

export interface GatewayCalls extends Pick<Fetcher, 'fetch'> {
  callReplica(target: ObjectTarget, operation: string, body: Uint8Array): Promise<Uint8Array>;
  log(level: LogLevel, text: string): Promise<void>;
}

/** None of these holds a secret or describes another cluster. */
export type SharedVariables = Pick<
  Bindings,
  'GUNWALE_PLACEMENT' | 'GUNWALE_REPLICA_SLOTS' | 'GUNWALE_INGRESS_DOMAIN'
> & {
  GUNWALE_LOCAL_FETCH?: string | undefined;
};

/** The whole `env` of a cluster's isolate. */
export interface IsolateBindings {
  GATEWAY: GatewayCalls;
  /** The bindings that the gateway has. */
  TARGETS: Target['binding'][];
  VARIABLES: SharedVariables;
  /** Under `gunwale start`. */
  SINGLE_PROCESS: boolean;
  /** Under `gunwale start`: begins the lines that tell its watchdog which cluster is running. */
  MARKER: string | undefined;
}
