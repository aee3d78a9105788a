import { int, objectAt, objectsAt, text, texts } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { isSimulated, isSimulatedAddress } from '../../machinery/meta/simulation.ts';
import { badRequest, notFound, plainError, type StatusError } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import { KUBELET_ADDRESS_TYPES, KUBELET_PORT } from '../config/fields/keys.ts';
import type { RequestContext } from '../context/context.ts';
import { nameOf } from '../resources/change.ts';
import { kubeletIdentityOf } from '../tenants/kubelet-identity.ts';
import type { Location } from './backend.ts';
import { authorityOf } from './target.ts';

const nodes = builtinRow('v1', 'nodes');

/** How a node's kubelet is reached. */
export interface Kubelet {
  host: string;
  port: string;
  /** Scheme and authority. */
  origin: string;
  peer: NonNullable<Location['peer']>;
  /** Whether it translates WebSocket streams for its container runtime, which speaks SPDY. */
  translatesStreams: boolean;
}

/** A list of addresses as Go prints it. */
const shown = (node: KubeObject) =>
  objectsAt(objectAt(node, 'status'), 'addresses')
    .map(({ type, address }) => `{${text(type)} ${text(address)}}`)
    .join(' ');

export const noContainerRuns = (what: string): StatusError =>
  badRequest(`${what} is simulated (--simulated-nodes): no container runs there`);

/** Throws 404 for a node that is not there. */
export async function nodeOf(ctx: RequestContext, name: string): Promise<KubeObject> {
  const node = await lookUp(ctx, nodes, '', name);
  if (node === undefined) throw notFound({ group: '', name: ctx.info.resource }, name);
  return node;
}

export const kubeletOf = async (ctx: RequestContext, name: string): Promise<Kubelet> =>
  kubeletOn(ctx, await nodeOf(ctx, name));

/** Throws 400 for a simulated node, 500 for one without an address. */
export async function kubeletOn(ctx: RequestContext, node: KubeObject): Promise<Kubelet> {
  const name = nameOf(node);
  if (isSimulated(node)) throw noContainerRuns(`node ${name}`);
  const status = objectAt(node, 'status');
  const addresses = objectsAt(status, 'addresses');
  const settings = ctx.config.kubelet;
  const types = settings.addressTypes ?? KUBELET_ADDRESS_TYPES;
  const best = types.flatMap((type) => addresses.filter((address) => address.type === type))[0];
  if (best === undefined) throw plainError(`no preferred addresses found; known addresses: [${shown(node)}]`);
  const host = text(best.address);
  if (isSimulatedAddress(host, ctx.config.simulatedNodes)) throw noContainerRuns(`node ${name}`);
  const reported = int(objectAt(objectAt(status, 'daemonEndpoints'), 'kubeletEndpoint').Port);
  const port = String(reported > 0 ? reported : (settings.port ?? KUBELET_PORT));
  const authority = settings.authority;
  const identity = await kubeletIdentityOf(ctx.config);
  const peer: Kubelet['peer'] = {
    via: { node: name, isKubelet: true },
    ...(authority === '' ? { insecure: true } : { authority }),
    ...(identity && { identity }),
  };
  const translatesStreams = texts(status.declaredFeatures).includes('ExtendWebSocketsToKubelet');
  return { host, port, origin: `https://${authorityOf(host, port)}`, peer, translatesStreams };
}
