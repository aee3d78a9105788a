/** Finds the Ingresses that a public cluster refuses to serve, because they ask for a protection. */
import { planIngress } from '../../apiserver/ingress/plan.ts';
import { type Services, summarizeService } from '../../apiserver/ingress/services.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { ingressClassOf, isEdgeClass } from '../../machinery/meta/ingress.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { eachRecord } from '../lifecycle/objects.ts';

async function* objectsBelow(keyspace: Keyspace, prefix: string): AsyncGenerator<KubeObject> {
  for await (const record of eachRecord(keyspace, { prefix })) yield decodeStored(record);
}

async function readServices(keyspace: Keyspace, namespace: string): Promise<Services> {
  const services: Services = new Map();
  for await (const service of objectsBelow(keyspace, `/registry/services/specs/${namespace}/`))
    services.set(service.metadata.name!, summarizeService(service, []));
  return services;
}

/** As `NAMESPACE/NAME`. */
export async function refusedIngresses(keyspace: Keyspace): Promise<string[]> {
  const classes = new Map<string | undefined, KubeObject>();
  for await (const one of objectsBelow(keyspace, '/registry/ingressclasses/')) classes.set(one.metadata.name, one);
  const refused: string[] = [];
  let latest: { namespace: string; services: Services } | undefined;
  for await (const ingress of objectsBelow(keyspace, '/registry/ingress/')) {
    const [namespace, className] = [ingress.metadata.namespace!, ingressClassOf(ingress)];
    if (!isEdgeClass(className, classes.get(className))) continue;
    if (latest?.namespace !== namespace) latest = { namespace, services: await readServices(keyspace, namespace) };
    if (planIngress(ingress, latest.services).protection !== undefined)
      refused.push(`${namespace}/${ingress.metadata.name}`);
  }
  return refused;
}
