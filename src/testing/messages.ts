/** What the test process and its server process say over their IPC channel. Closing the channel stops the server. */

export type Call =
  | { method: 'start'; options: Record<string, unknown> }
  | { method: 'clone'; name: string }
  | { method: 'remove'; name: string };

export interface ClusterAddress {
  name: string;
  kubeconfig: string;
  url: string;
}

export type CallMessage = Call & { id: number };

export interface ReplyMessage {
  id: number;
  cluster?: ClusterAddress | undefined;
  error?: string;
}
