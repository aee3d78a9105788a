export interface AgentFlags {
  server?: string;
  token?: string;
  certificateAuthorityData?: string;
  tlsServerName?: string;
  nodeName?: string;
  stateDir: string;
  listen?: string;
  /** Undefined keeps the choice of the last run. */
  podNetwork?: boolean;
  systemd?: true;
}
