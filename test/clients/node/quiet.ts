// Watches ConfigMaps, for test/edge/quiet-clients.slow.ts.
// usage: quiet.ts RESOURCE-VERSION TIMEOUT-SECONDS
import { KubeConfig, type V1ConfigMap, Watch } from '@kubernetes/client-node';

const [resourceVersion, timeoutSeconds] = process.argv.slice(2);
const config = new KubeConfig();
config.loadFromDefault();
const watch = new Watch(config);
// By default the client itself ends a watch after 30 s.
Object.assign(watch, { requestTimeoutMs: 600_000 });
await watch.watch(
  '/api/v1/namespaces/default/configmaps',
  { resourceVersion, timeoutSeconds },
  (type, object: V1ConfigMap) => console.log(type, object.metadata!.name),
  (error) => console.log(error ?? 'end'),
);
console.log('open');
