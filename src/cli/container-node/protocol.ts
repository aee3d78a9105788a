/** What a host and the CLI know of the program in a node's container. */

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
  /** The container's limit. */
  memoryBytes: number | undefined;
}

/** In the node, this port of 127.0.0.1 leads to a server that only the host can reach. */
export const RELAY_PORT = 6443;

/** Lines on standard error. An error that ends the node begins with `gunwale: `. */
export const READY_LINE = 'The node is ready.';
export const WARNING_PREFIX = 'Warning: ';

/** Takes image archives in parts: `PUT /images/ID?offset=N`, with `&last` on the last part. `&gzip` unpacks them. */
export const IMAGE_PORT = 10_260;
