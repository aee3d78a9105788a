/** Finds the URLs of the Ingresses that the edge serves, and the Ingresses that still wait for theirs. */

import { nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import type { Problem } from '../../apiserver/resources/pod-warnings.ts';
import { at, text } from '../../machinery/api/fields.ts';
import { INGRESS_CLASS, ingressClassOf, ingressUrls, ruleHostsOf } from '../../machinery/meta/ingress.ts';
import { type Get, listAll } from './read.ts';

export const INGRESSES_PATH = '/apis/networking.k8s.io/v1/ingresses';

/** For an Ingress without an event, which may only be new. */
export const NO_ADDRESS: Problem = {
  reason: 'NoAddress',
  message: 'it has no URL, probably because ingress is off in this cluster (see --ingress)',
};

interface Named {
  namespace: string;
  name: string;
}

export interface IngressReport {
  /** One for each rule host, which is empty if the rule has none. */
  ingresses: (Named & { host: string; url: string })[];
  warnings: (Named & { kind: string } & Problem)[];
}

/** By the uid of the Ingress. */
async function latestWarnings(get: Get): Promise<Map<string, Problem>> {
  const events = await Array.fromAsync(listAll(get, '/api/v1/events', 'type=Warning,involvedObject.kind=Ingress'));
  events.sort((a, b) => text(a.lastTimestamp).localeCompare(text(b.lastTimestamp)));
  return new Map(
    events.map((event) => [
      text(at(event, 'involvedObject', 'uid')),
      { reason: text(event.reason), message: text(event.message) },
    ]),
  );
}

export async function readIngresses(get: Get): Promise<IngressReport> {
  const { ingresses, warnings }: IngressReport = { ingresses: [], warnings: [] };
  let events: Map<string, Problem> | undefined;
  for await (const ingress of listAll(get, INGRESSES_PATH)) {
    if (isDeleting(ingress)) continue;
    const named = { namespace: text(ingress.metadata.namespace), name: nameOf(ingress) };
    const [hosts, urls] = [ruleHostsOf(ingress), ingressUrls(ingress)];
    // Otherwise the status is behind the rules, and would pair a host with another's URL.
    if (urls.length === hosts.length) ingresses.push(...hosts.map((host, i) => ({ ...named, host, url: urls[i]! })));
    else if (ingressClassOf(ingress) === INGRESS_CLASS) {
      events ??= await latestWarnings(get);
      warnings.push({ kind: 'Ingress', ...named, ...(events.get(ingress.metadata.uid!) ?? NO_ADDRESS) });
    }
  }
  return { ingresses, warnings };
}
