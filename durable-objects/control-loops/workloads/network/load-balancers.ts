/** Gives LoadBalancer Services an address under `--simulated-nodes`. One item serves all, so that none gets another's. */
import { at, mapOf, objects, text } from '../../../../src/api/fields.ts';
import { awaitsLoadBalancer } from '../../../../src/resources/workload-triggers/network.ts';
import { type Cluster, core } from '../../cluster.ts';
import { type EventText, inform } from '../../events.ts';
import type { Outcome } from '../../outcome.ts';
import { unlessRejected } from '../rejection.ts';

const services = core('services');
const component = 'service-controller';

/** From 198.18.0.0/16. */
function* freeAddresses(used: ReadonlySet<string>): Generator<string, undefined> {
  for (let host = 1; host < 0xffff; host++) {
    const address = `198.18.${host >> 8}.${host & 0xff}`;
    if (!used.has(address)) yield address;
  }
}

const describe = (cause: string): EventText => ({
  component,
  reason: 'SyncLoadBalancerFailed',
  message: `Error syncing load balancer: ${cause}`,
});

export async function assignLoadBalancers(cluster: Cluster): Promise<Outcome> {
  if (cluster.connection.config.simulatedNodes === 0) return 'done';
  const used = new Set<string>();
  await cluster.each(services, {}, (service) => {
    for (const { ip } of objects(at(service, 'status', 'loadBalancer', 'ingress'))) used.add(text(ip));
  });
  const free = freeAddresses(used);
  await cluster.each(services, {}, async (service) => {
    const ip = awaitsLoadBalancer(service) ? free.next().value : undefined;
    if (ip === undefined) return;
    await unlessRejected(cluster, service, describe, async () => {
      await cluster.updateStatus(services, service, { ...mapOf(service.status), loadBalancer: { ingress: [{ ip }] } });
      await inform(cluster, service, { component, reason: 'EnsuredLoadBalancer', message: 'Ensured load balancer' });
    });
  });
  return 'done';
}
