/** Connects the pods of a cluster's container nodes, which share the engine's bridge. */
import { isIPv4 } from 'node:net';
import { at, objects, text, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { runCommand } from './daemons.ts';

const CHAIN = 'GUNWALE-PEERS';
/** Marks the routes of this file. The kernel gives the number no meaning. */
const PROTOCOL = '71';

/** The address of each other node, by its IPv4 pod range. The engine's bridge has no IPv6. */
export function peerRoutes(nodes: readonly KubeObject[], own: string): Map<string, string> {
  const routes = new Map<string, string>();
  for (const node of nodes.filter(({ metadata }) => metadata.name !== own)) {
    const range = texts(at(node, 'spec', 'podCIDRs')).find((cidr) => /^[\d.]+\/\d+$/.test(cidr));
    const addresses = objects(at(node, 'status', 'addresses')).filter(({ type }) => type === 'InternalIP');
    const address = addresses.map((one) => text(one.address)).find(isIPv4);
    if (range !== undefined && address !== undefined) routes.set(range, address);
  }
  return routes;
}

/** Call it before the first pod starts, so that the chain precedes the rules that masquerade its traffic. */
export async function preparePeerChain(): Promise<void> {
  await restoreNat([`:${CHAIN} - [0:0]`, `-A POSTROUTING -j ${CHAIN}`]);
}

const restoreNat = (rules: readonly string[]): Promise<string> =>
  runCommand('iptables-restore', ['--wait', '--noflush'], ['*nat', ...rules, 'COMMIT', ''].join('\n'));

export class Routes {
  #applied: ReadonlyMap<string, string> = new Map();

  /** Pods keep their source addresses on these routes. */
  async apply(routes: ReadonlyMap<string, string>): Promise<void> {
    if (JSON.stringify([...routes]) === JSON.stringify([...this.#applied])) return;
    await restoreNat([`:${CHAIN} - [0:0]`, ...[...routes.keys()].map((range) => `-A ${CHAIN} -d ${range} -j ACCEPT`)]);
    const gone = [...this.#applied.keys()].filter((range) => !routes.has(range));
    const commands = [
      ...gone.map((range) => `route flush exact ${range} proto ${PROTOCOL}`),
      ...[...routes].map(([range, address]) => `route replace ${range} via ${address} proto ${PROTOCOL}`),
    ];
    await runCommand('ip', ['-force', '-batch', '-'], `${commands.join('\n')}\n`);
    this.#applied = routes;
  }
}
