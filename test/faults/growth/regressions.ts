/** Cases that have found a fault. The short form always runs them, and none ends early. */
export const REGRESSIONS: readonly string[] = [
  'cel add_list | n calls | loop',
  'policy/v1 PodDisruptionBudget .status.disruptedPods | distinct | merge patch',
  'schema .format | "k8"+"s-"*n+"s-long-name!" | write',
  'escaped characters | < | write',
  'settings .authorization.authorizers[].webhook.timeout | ""+"33s"*n+"3s!" | store',
  'settings .authorization.abacPolicy | "{\\"apiVersion\\":\\"abac.a..."+"a: b\\n"*n+"!" | store',
  'v1 Pod .metadata.managedFields | distinct | snapshot',
  'rbac.authorization.k8s.io/v1 ClusterRole grown .rules | distinct | settle alone',
  'growth.test/v1 Widget .spec.formats.cidr | "10.0.0.0"+"/"*n+"/8!" | write',
  'batch/v1 Job .status.failedIndexes | "1"+","*n+",0!" | write',
  'policy/v1 PodDisruptionBudget .status.disruptedPods | distinct | snapshot',
  'v1 Pod .spec.securityContext.sysctls[].name | "k"+"/"*n+"ernel.msgmax!" | write',
  'growth.test/v1 Widget .spec.formats.ipv4 | "1"+"\\\\"*n+"0.0.0.1!" | write',
];
