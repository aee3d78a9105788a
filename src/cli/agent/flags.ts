export interface AgentFlags {
  server?: string;
  token?: string;
  certificateAuthorityData?: string;
  tlsServerName?: string;
  nodeName?: string;
  stateDir: string;
  listen?: string;
  systemd?: true;
}
