/** Chooses the pod for a request, and another if that one is gone. */

import { isSimulatedAddress } from '../../machinery/meta/simulation.ts';
import { sleep } from '../../util/delay.ts';
import type { Config } from '../config/index.ts';
import { isAuthorized } from '../nodes/outbound.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { NodeAgent } from '../policy/node-agents.ts';
import { isGlobalUnicast } from '../proxy/target.ts';
import type { Affinity } from './affinity.ts';
import { DeliveryError, mayReconnect, nodeUnreachable, wasUnreachable } from './delivery.ts';
import { endpointsOf, noReadyPod, Page, SimulatedPage } from './page.ts';
import { podOf } from './pods.ts';
import type { NamespaceRoutes, Routes } from './routes.ts';
import type { Backend, Endpoint } from './services.ts';

/**
 * The pause before each round of attempts. Later rounds read the endpoints again, because a pod can stop before its
 * replacement is listed.
 */
const ROUNDS_MS = [0, 0, 750];
/** Further rounds, while an agent may be reconnecting, as all do after a deploy. */
const RECONNECT_ROUNDS_MS = [750, 1_000, 2_000, 3_000];
const ATTEMPTS_PER_ROUND = 3;
/** Endpoints whose pod is looked up, to find those on nodes that can be reached. */
const CANDIDATES_PER_ROUND = 12;
const DEADLINE_MS = 10_000;
/** Bounds the harm of a request that crashes its pod. */
const MAX_DELIVERIES = 2;

export interface Exchange {
  config: Config;
  bundle: PolicyBundle;
  routes: Routes;
  backend: Backend;
  affinity?: Affinity | undefined;
  /** Whether a request that a pod may have seen can go to another. */
  isRepeatable: boolean;
  /** `isRepeat`: a pod may have seen the request. */
  send(agent: NodeAgent, endpoint: Endpoint, isRepeat: boolean): Promise<Response>;
}

export interface Delivered {
  response: Response;
  endpoint: Endpoint;
}

const simulated = ({ service }: Backend): Page =>
  new SimulatedPage(503, `The pods of the Service "${service}" are simulated: no container runs in them.`);

const undeclaredPort = ({ service }: Backend, { port }: Endpoint): Page =>
  new Page(
    503,
    `A pod of the Service "${service}" is on the host network, and must declare ${port} as a containerPort.`,
  );

/** Some of the items, in random order. */
function sample<T>(items: readonly T[], count: number): T[] {
  const chosen = new Set<T>();
  while (chosen.size < Math.min(count, items.length)) chosen.add(items[Math.floor(Math.random() * items.length)]!);
  return [...chosen];
}

function ordered(endpoints: readonly Endpoint[], affinity: Affinity | undefined): Endpoint[] {
  if (affinity === undefined) return sample(endpoints, CANDIDATES_PER_ROUND);
  const ranked = endpoints
    .map((endpoint) => ({ endpoint, rank: affinity.rank(endpoint) }))
    .sort((a, b) => b.rank - a.rank);
  return ranked.slice(0, CANDIDATES_PER_ROUND).map(({ endpoint }) => endpoint);
}

/** Only a node's own agent is used, never the egress service, so no address leads out of the cluster's nodes. */
async function agentFor(exchange: Exchange, { pods }: NamespaceRoutes, endpoint: Endpoint): Promise<NodeAgent | Page> {
  const { config, bundle, routes, backend } = exchange;
  if (isSimulatedAddress(endpoint.address, config.simulatedNodes)) return simulated(backend);
  const pod = isGlobalUnicast(endpoint.address) ? podOf(pods, endpoint) : undefined;
  if (pod === undefined) return new DeliveryError(503, noReadyPod(backend.service).message);
  const { node, hostPorts } = pod;
  if (hostPorts?.includes(endpoint.port) === false) return undeclaredPort(backend, endpoint);
  const agent = bundle.agents.get(node);
  if (agent !== undefined && isAuthorized(bundle, agent)) return agent;
  if (await routes.isSimulatedNode(node)) return simulated(backend);
  return new Page(503, nodeUnreachable(node, agent ? 'its credential was revoked or has expired' : 'it has no agent'));
}

/** Pods on nodes that have just failed come last. */
async function* candidates(exchange: Exchange, routes: NamespaceRoutes): AsyncGenerator<[NodeAgent, Endpoint] | Page> {
  const endpoints = endpointsOf(routes.services, exchange.backend);
  if (endpoints instanceof Page) return yield endpoints;
  const doubtful: [NodeAgent, Endpoint][] = [];
  for (const endpoint of ordered(endpoints, exchange.affinity)) {
    const agent = await agentFor(exchange, routes, endpoint);
    if (agent instanceof Page) yield agent;
    else if (wasUnreachable(agent)) doubtful.push([agent, endpoint]);
    else yield [agent, endpoint];
  }
  yield* doubtful.slice(0, 1);
}

/** Throws the page of the last failure. */
export async function balance(exchange: Exchange, cached: NamespaceRoutes): Promise<Delivered> {
  const deadline = Date.now() + DEADLINE_MS;
  let [deliveries, failure] = [0, noReadyPod(exchange.backend.service)];
  const failedAgents: NodeAgent[] = [];
  const attempt = async (agent: NodeAgent, endpoint: Endpoint): Promise<Delivered | undefined> => {
    try {
      return { response: await exchange.send(agent, endpoint, deliveries > 0), endpoint };
    } catch (error) {
      if (!(error instanceof DeliveryError)) throw error;
      const isFinal = error.mayHaveArrived && (!exchange.isRepeatable || ++deliveries >= MAX_DELIVERIES);
      if (isFinal || Date.now() > deadline) throw error;
      failure = error;
      failedAgents.push(agent);
      // The pod may only have closed an idle connection, which must not end a session.
      return error.mayHaveArrived && exchange.affinity ? attempt(agent, endpoint) : undefined;
    }
  };
  for (const [round, pauseMs] of [...ROUNDS_MS, ...RECONNECT_ROUNDS_MS].entries()) {
    if (round >= ROUNDS_MS.length && !failedAgents.some(mayReconnect)) break;
    if (pauseMs > 0 && !(failure instanceof DeliveryError)) break;
    if (pauseMs > 0) await sleep(pauseMs);
    const routes = round === 0 ? cached : await exchange.routes.of(cached.namespace, 'fresh');
    let attempts = 0;
    for await (const candidate of candidates(exchange, routes)) {
      if (candidate instanceof Page) {
        if (attempts === 0) failure = candidate;
        continue;
      }
      const delivered = await attempt(...candidate);
      if (delivered !== undefined) return delivered;
      if (++attempts === ATTEMPTS_PER_ROUND) break;
    }
  }
  throw failure;
}
