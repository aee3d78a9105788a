/** The outputs `ingress-url` and `ingress-urls`. */
import { type Cluster, gunwale } from './command.ts';
import { annotate, setOutput } from './runner.ts';

interface Served {
  url: string;
}

/** The cluster is usable without them, so a failure is only a warning. */
function readIngresses(folder: string, { name, systemKubeconfig }: Cluster): Served[] {
  try {
    const args = ['cluster', 'check', name, '--urls', '--output=json', `--kubeconfig=${systemKubeconfig}`];
    return (JSON.parse(gunwale(folder, ...args)) as { ingresses: Served[] }).ingresses;
  } catch (error) {
    annotate('warning', `The cluster's URLs could not be read.\n${(error as Error).message}`);
    return [];
  }
}

export function publishIngresses(folder: string, cluster: Cluster): void {
  const ingresses = cluster.mayHaveUrls ? readIngresses(folder, cluster) : [];
  // The report lists Ingresses, then HTTPRoutes, then Gateways.
  setOutput('ingress-url', ingresses[0]?.url ?? '');
  setOutput('ingress-urls', JSON.stringify(ingresses));
}
