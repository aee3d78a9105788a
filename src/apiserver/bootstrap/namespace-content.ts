import type { KubeObject } from '../../machinery/api/object.ts';
import { rootCA } from '../config/agents.ts';
import type { Config } from '../config/index.ts';

const DESCRIPTION =
  'Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the ' +
  'internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.';

export const CONTENT_LOOPS = ['serviceaccount', 'root-ca-cert-publisher'] as const;
export type ContentLoop = (typeof CONTENT_LOOPS)[number];

/** The object that a control loop keeps in every active namespace. */
export function namespaceContent(
  loop: ContentLoop,
  namespace: string,
  config: Config,
): { resource: string; object: KubeObject } {
  if (loop === 'serviceaccount') {
    const metadata = { name: 'default', namespace };
    return { resource: 'serviceaccounts', object: { apiVersion: 'v1', kind: 'ServiceAccount', metadata } };
  }
  const metadata = { name: 'kube-root-ca.crt', namespace, annotations: { 'kubernetes.io/description': DESCRIPTION } };
  const data = { 'ca.crt': rootCA(config) };
  return { resource: 'configmaps', object: { apiVersion: 'v1', kind: 'ConfigMap', metadata, data } };
}
