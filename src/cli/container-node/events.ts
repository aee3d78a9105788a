/** The Warning events of a node's own controllers. */
import type { KubeObject } from '../../machinery/api/object.ts';
import { type Client, ignoreStatus } from '../shared/client.ts';
import { withoutFraction } from '../shared/output.ts';

const MAX_NAME_PREFIX = 200;
/** The items of a list lack their type. */
const API_VERSIONS = { NetworkPolicy: 'networking.k8s.io/v1', PersistentVolumeClaim: 'v1', Pod: 'v1', Service: 'v1' };

export class Warnings {
  readonly #client: () => Client;
  readonly #source: { component: string; host: string };
  /** The last message for each object, by uid. */
  #recorded = new Map<string, string>();

  constructor(client: () => Client, component: string, node: string) {
    this.#client = client;
    this.#source = { component, host: node };
  }

  /** The object's last message is not repeated. A namespace that is being deleted takes none. */
  async record(
    kind: keyof typeof API_VERSIONS,
    { metadata }: KubeObject,
    reason: string,
    message: string,
  ): Promise<void> {
    const { uid, name, namespace } = metadata;
    if (this.#recorded.get(uid!) === message) return;
    const now = withoutFraction(new Date().toISOString());
    await this.#client()
      .json('POST', `/api/v1/namespaces/${namespace}/events`, {
        metadata: { generateName: `${name!.slice(0, MAX_NAME_PREFIX)}-` },
        involvedObject: { apiVersion: API_VERSIONS[kind], kind, namespace, name, uid },
        type: 'Warning',
        reason,
        message,
        source: this.#source,
        firstTimestamp: now,
        lastTimestamp: now,
        count: 1,
      })
      .catch(ignoreStatus(403, 404));
    this.#recorded.set(uid!, message);
  }

  keepOnly(objects: readonly KubeObject[]): void {
    const kept = new Set(objects.map(({ metadata }) => metadata.uid));
    this.#recorded = new Map([...this.#recorded].filter(([uid]) => kept.has(uid)));
  }
}
