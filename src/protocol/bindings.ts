/** Bindings of the Worker and of the replica processes; which of them exist depends on the process layout. */
export interface Bindings {
  /** Settings and keys of cluster `default` as JSON. If set, stored settings are not used. */
  GUNWALE_CONFIG?: string;
  /** Secret that wraps the stored settings and keys, see `tenants/root-key.ts`. */
  GUNWALE_ROOT_KEY?: string;
  /** Replica count, locations and jurisdiction as JSON, see `protocol/groups/placement.ts`. */
  GUNWALE_PLACEMENT?: string;
  /** Clusters are also served at NAME.HOST. Default: `localhost`. */
  GUNWALE_HOST?: string;
  /** `DOMAIN[:PORT]`. Ingresses are served one label below it, and nothing else is. */
  GUNWALE_INGRESS_DOMAIN?: string;
  /** The deployment's origin, for the URLs of its clusters. */
  GUNWALE_URL?: string;
  /** The console and the standalone client. Absent where they are served before the Worker runs. */
  ASSETS?: Fetcher;
  /** Receives scheduled snapshots. */
  SNAPSHOTS?: R2Bucket;
  /** Places whose replicas this process owns, as JSON list; absent: all of them (one process, or production). */
  GUNWALE_OWN_REPLICAS?: string;
  /** Takes audit events, a line each; absent: they go to the Worker's log. */
  AUDIT_LOG?: Fetcher;
  /** The egress service, which calls peers against private authorities: by binding (`npm start`, Workers VPC) … */
  EGRESS?: Fetcher;
  /** … or by URL (a tunnel); and its key, where the runtime does not put that on. */
  EGRESS_URL?: string;
  EGRESS_KEY?: string;
  /** Number of places among which the replicas' ids are spread, see `slotOf`; absent: there are none. */
  GUNWALE_REPLICA_SLOTS?: string;
  /** Durable Object namespace of the replicas, where they live in this process. */
  REPLICA?: DurableObjectNamespace;
  /** Durable Object namespace of the control loops, in the API process. */
  LOOPS?: DurableObjectNamespace;
  /** Sums the metrics of all isolates and queues audit events; absent where there is one isolate. */
  TELEMETRY?: DurableObjectNamespace;
  /** The same class where `TELEMETRY` is absent, for usage alone. */
  USAGE?: DurableObjectNamespace;
  /** The server's ends of the agents' tunnels. */
  TUNNEL?: DurableObjectNamespace;
  /** Starts an isolate for each cluster; bound by `--isolate-clusters`. */
  CLUSTER_LOADER?: WorkerLoader;
  /** Under `gunwale start`: the launcher's measurements of the local processes. */
  PROCESS_STATS?: Fetcher;
  /** Under `gunwale start`: the data folder's record of what has been created, see `protocol/groups/creation.ts`. */
  CREATIONS?: Fetcher;
  /** Under `gunwale start`: JSON with the folder's number of `replicas`, and the last known `members` of `system`. */
  GUNWALE_SYSTEM?: string;
  /** In a replica process: the service that leads to the API process's control loops. */
  LOOPS_GATEWAY?: Fetcher;
  /** Services that lead to the gateway of the process owning place N: `REPLICA_PROCESS_1` … */
  [replicaProcess: `REPLICA_PROCESS_${number}`]: Fetcher | undefined;
}
