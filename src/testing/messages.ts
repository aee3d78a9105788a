/**
 * What the test process and its server process say over their IPC channel, and attached processes as lines of JSON over a
 * socket. Closing the channel stops the server, and closing a socket removes its clones.
 */

export type Call =
  | { method: 'start'; options: Record<string, unknown> }
  | { method: 'attach' }
  | { method: 'clone'; name: string }
  | { method: 'remove'; name: string };

export interface ClusterAddress {
  name: string;
  kubeconfig: string;
  url: string;
  /** The path of a private file with a {@link Ticket}. */
  handle: string;
}

/** How another process reaches a cluster. It sends the secret before its first call. */
export interface Ticket {
  port: number;
  secret: string;
}

export type CallMessage = Call & { id: number };

export interface ReplyMessage {
  id: number;
  cluster?: ClusterAddress | undefined;
  error?: string;
}
