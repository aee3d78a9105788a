// The program of a container node for the reference: the same programs and settings, with a kubeconfig in place of the agent.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { CNI_CONFIG_DIR, writeCniConfig } from '../../src/cli/agent/cni-config.ts';
import {
  runDns,
  runKubelet,
  runKubeProxy,
  STATE_FOLDER,
  STATIC_POD_FOLDER,
} from '../../src/cli/container-node/components.ts';
import { runCommand, supervise } from '../../src/cli/container-node/daemons.ts';
import { importArguments, receiveImages } from '../../src/cli/container-node/image-receiver.ts';
import { type NodeConfiguration, RELAY_PORT } from '../../src/cli/container-node/protocol.ts';
import { Relay } from '../../src/cli/container-node/relay.ts';
import { retry } from '../support/poll.ts';

const DNS = '10.0.0.10';

async function main(): Promise<void> {
  const configuration: NodeConfiguration & { kubeconfig: string } = JSON.parse(
    readFileSync(process.argv.at(-1)!, 'utf8'),
  );
  const relay = new Relay(new Socket({ fd: 3, writable: false }), new Socket({ fd: 4, readable: false }), () => {});
  void relay.ended.then(() => process.exit());
  await relay.listen({ host: '127.0.0.1', port: RELAY_PORT }, { type: 'server' });
  mkdirSync(STATIC_POD_FOLDER, { recursive: true });
  mkdirSync(STATE_FOLDER);
  writeFileSync(`${STATE_FOLDER}/kubelet.kubeconfig`, configuration.kubeconfig);
  const kubelet = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration', clusterDNS: [DNS] };
  writeFileSync(`${STATE_FOLDER}/kubelet.yaml`, JSON.stringify(kubelet));
  writeCniConfig(CNI_CONFIG_DIR, ['10.244.0.0/24']);
  const containerd = supervise('containerd', []);
  const importPause = () => runCommand('ctr', importArguments('/usr/local/lib/gunwale/pause.tar', 'overlayfs'));
  await Promise.all([
    retry('containerd', importPause, { timeoutMs: 60_000, intervalMs: 50 }),
    receiveImages('overlayfs'),
  ]);
  await Promise.all([containerd, runKubelet(configuration, {}), runKubeProxy(configuration, {}), runDns(DNS)]);
}

void main();
