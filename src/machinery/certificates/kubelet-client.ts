/** Who the server is to a kubelet, unless `--kubelet-client-certificate` names someone else. */
export const KUBELET_CLIENT = { user: 'kube-apiserver-kubelet-client', group: 'system:kubelet-api-clients' } as const;

/** The subject of that client's certificates. */
export const KUBELET_CLIENT_SUBJECT: Record<string, string[]>[] = [
  { O: [KUBELET_CLIENT.group] },
  { CN: [KUBELET_CLIENT.user] },
];
