import { BUSYBOX } from './images.ts';
import type { Kubectl } from './join.ts';

/** Serves its /tmp on port 8080, and has the machine's `kubectl` as /bin/kubectl. Returns the name of its pod. */
export async function deployFileServer(kubectl: Kubectl, kubectlPath: string): Promise<string> {
  const labels = { app: 'files' };
  const container = {
    name: 'files',
    image: BUSYBOX,
    command: ['sh', '-c', 'echo "started in $HOSTNAME"; exec httpd -f -p 8080 -h /tmp'],
    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 30 },
    volumeMounts: [{ name: 'kubectl', mountPath: '/bin/kubectl', readOnly: true }],
  };
  const spec = { containers: [container], volumes: [{ name: 'kubectl', hostPath: { path: kubectlPath } }] };
  const deployment = {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'files' },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
  await kubectl(['create', '-f', '-'], JSON.stringify(deployment));
  await kubectl(['rollout', 'status', 'deployment/files', '--timeout=4m']);
  return kubectl(['get', 'pods', '-l', 'app=files', '-o', 'jsonpath={.items[0].metadata.name}']);
}
