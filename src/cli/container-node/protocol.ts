/** What a host and the CLI know of the program in a node's container. */

export interface Endpoint {
  host: string;
  port: number;
}

export interface HostMount {
  /** In the node. */
  path: string;
  isReadOnly: boolean;
}

export interface Registry {
  /** As in an image's name. */
  name: string;
  url: string;
}

/** The host sends it on standard input, because arguments and variables are visible in the engine. */
export interface NodeConfiguration {
  name: string;
  /** Random at each start. The kubelet reports it, and the container has it as a label. */
  machineId: string;
  server: string;
  token: string;
  authority: string | undefined;
  serverName: string | undefined;
  /** The cluster's Kubernetes release. */
  version: string;
  /** Those that the cluster has set. Undefined if its server is of 0.4.0, which also gives nodes fewer rights. */
  featureGates: Record<string, boolean> | undefined;
  /** The container's limit. */
  memoryBytes: number | undefined;
  /** How long pods get to end when the node stops without a request of its host. */
  stopSeconds: number;
  /** Where the host's folders belong. The engine mounts them at {@link stagedMount}. */
  mounts: HostMount[];
  registries: Registry[];
  /** Further CA certificates, as PEM. */
  authorities: string;
  /** Endpoints on the host's loopback, which the node offers at the same addresses. */
  forwards: Endpoint[];
}

export const stagedMount = (index: number): string => `/run/host-mounts/${index}`;

/** The longest grace period that a pod gets when its node stops. */
export const MAX_STOP_SECONDS = 60;

/** In the node, this port of 127.0.0.1 leads to a server that only the host can reach. */
export const RELAY_PORT = 6443;

/** A LoadBalancer Service's TCP ports, for the host to listen on. */
export interface ListenRequest {
  /** `NAMESPACE/NAME`. */
  service: string;
  /** The loopback address that the Service asks for. */
  address?: string | undefined;
  ports: { port: number; nodePort?: number | undefined }[];
}

export interface OpenPort {
  port: number;
  /** The host's port, which differs if there is an `obstacle`. */
  listening: number;
  obstacle?: string | undefined;
}

export type ListenResponse = { address: string; ports: OpenPort[] } | { refusal: string };

/** The head of a stream that a node opens. The host listens for as long as the stream of a `listen` is open. */
export type NodeRequest =
  { type: 'server' } | { type: 'forward'; index: number } | ({ type: 'listen' } & ListenRequest);

/** The head of a stream that a host opens. */
export type HostRequest = { type: 'stop'; seconds: number } | { type: 'visit'; service: string; port: number };

/** Lines on standard error. An error that ends the node begins with `gunwale: `. */
export const READY_LINE = 'The node is ready.';
export const WARNING_PREFIX = 'Warning: ';

/** Takes image archives in parts: `PUT /images/ID?offset=N`, with `&last` on the last part. `&gzip` unpacks them. */
export const IMAGE_PORT = 10_260;
