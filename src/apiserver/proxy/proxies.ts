import { int, objectAt, objectsAt, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { isSimulated, isSimulatedAddress } from '../../machinery/meta/simulation.ts';
import { badRequest, notFound, serviceUnavailable } from '../../machinery/status/status.ts';
import { builtinRow, lookUp } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import type { OutboundRequest } from '../outbound/types.ts';
import { canonicalPath, decodedPath } from '../request/url.ts';
import { isSandboxGone, nodeNameOf } from '../resources/controlled.ts';
import { type Location, passOn } from './backend.ts';
import { admitConnect } from './connect.ts';
import { kubeletOf, noContainerRuns } from './kubelet.ts';
import { podOf } from './pod.ts';
import type { Backend } from './ready-backends.ts';
import { backendsOf } from './service-backends.ts';
import { authorityOf, isAddress, isGlobalUnicast, parseTarget, type Target } from './target.ts';

const services = builtinRow('v1', 'services');
const pods = builtinRow('v1', 'pods');

/** Where a target is, without the path. */
type Found = Pick<Location, 'origin' | 'peer'>;

/** As upstream, any certificate is accepted: the backend is called by its address, which no certificate names. */
const foundAt = ({ scheme }: Target, host: string, port: string, via: OutboundRequest['via']): Found => ({
  origin: `${scheme === '' ? 'http' : scheme}://${authorityOf(host, port)}`,
  peer: { ...(via && { via }), ...(scheme === 'https' && { insecure: true }) },
});

/** Whether a host is one of this machine, or not to be called for another reason. */
const isForbidden = (host: string) => (isAddress(host) ? !isGlobalUnicast(host) : /^(.+\.)?localhost\.?$/i.test(host));

async function nodeLocation(ctx: RequestContext, target: Target): Promise<Found> {
  const kubelet = await kubeletOf(ctx, target.name);
  if (isForbidden(kubelet.host)) throw badRequest('address not allowed');
  if (target.port === '' || target.port === kubelet.port) return kubelet;
  return foundAt(target, kubelet.host, target.port, { node: target.name });
}

async function isOnSimulatedNode(ctx: RequestContext, pod: KubeObject): Promise<boolean> {
  if (nodeNameOf(pod) === '') return false;
  const node = await lookUp(ctx, builtinRow('v1', 'nodes'), '', nodeNameOf(pod));
  return node !== undefined && isSimulated(node);
}

async function podLocation(ctx: RequestContext, target: Target): Promise<Found> {
  const pod = await podOf(ctx, target.name);
  const containers = objectsAt(objectAt(pod, 'spec'), 'containers');
  const first = containers.flatMap((container) => objectsAt(container, 'ports'))[0];
  const status = objectAt(pod, 'status');
  const address = text(objectsAt(status, 'podIPs')[0]?.ip) || text(status.podIP);
  if (isSimulatedAddress(address, ctx.config.simulatedNodes) || (await isOnSimulatedNode(ctx, pod)))
    throw noContainerRuns(`pod ${target.name}`);
  if (!isGlobalUnicast(address)) throw badRequest('address not allowed');
  if (isSandboxGone(pod)) throw serviceUnavailable(`error trying to reach service: pod ${target.name} is not running`);
  const port = target.port === '' && first !== undefined ? String(int(first.containerPort)) : target.port;
  const node = nodeNameOf(pod);
  return foundAt(target, address, port, node === '' ? undefined : { node });
}

/** The name of the port of a service that a target asks for. Throws 404 and 503. */
async function portName(ctx: RequestContext, { name, port }: Target): Promise<string> {
  if (!/^[+-]?\d+$/.test(port)) return port;
  const service = await lookUp(ctx, services, ctx.info.namespace, name);
  if (service === undefined) throw notFound({ group: '', name: 'services' }, name);
  const found = objectsAt(objectAt(service, 'spec'), 'ports').find((one) => int(one.port) === Number(port));
  if (found === undefined) {
    throw serviceUnavailable(`no service port ${Number(port)} found for service ${JSON.stringify(name)}`);
  }
  return text(found.name);
}

/** The pod of the namespace that has an endpoint's address. */
async function podAt(ctx: RequestContext, { address, target }: Backend): Promise<KubeObject | undefined> {
  if (text(target.namespace) !== ctx.info.namespace) return undefined;
  const pod = await lookUp(ctx, pods, ctx.info.namespace, text(target.name));
  if (pod === undefined || isSandboxGone(pod)) return undefined;
  return objectsAt(objectAt(pod, 'status'), 'podIPs').some(({ ip }) => ip === address) ? pod : undefined;
}

async function serviceLocation(ctx: RequestContext, target: Target, id: string): Promise<Found> {
  const { backends, shownName } = await backendsOf(ctx, target.name, await portName(ctx, target), id);
  let hasSimulated = false;
  for (const backend of backends) {
    if (isSimulatedAddress(backend.address, ctx.config.simulatedNodes)) hasSimulated = true;
    else {
      const pod = await podAt(ctx, backend);
      if (pod === undefined) continue;
      if (!(await isOnSimulatedNode(ctx, pod)))
        return foundAt(target, backend.address, String(backend.port), 'service');
      hasSimulated = true;
    }
  }
  if (hasSimulated) throw noContainerRuns(`every pod of service ${target.name}`);
  throw serviceUnavailable(`no endpoints available for service ${JSON.stringify(shownName)}`);
}

const kinds = {
  nodes: { word: 'node', options: 'NodeProxyOptions', locate: nodeLocation },
  pods: { word: 'pod', options: 'PodProxyOptions', locate: podLocation },
  services: { word: 'service', options: 'ServiceProxyOptions', locate: serviceLocation },
} as const;

/** The resources that requests are passed on to. */
const isProxied = (resource: string): resource is keyof typeof kinds => Object.hasOwn(kinds, resource);

/** Go's `path.Join`, keeping a trailing slash. */
function cleanPath(path: string): string {
  if (path === '') return '';
  const segments: string[] = [];
  for (const segment of path.split('/')) {
    if (segment === '..') segments.pop();
    else if (segment !== '' && segment !== '.') segments.push(segment);
  }
  return `/${[...segments, ...(path.endsWith('/') ? [''] : [])].join('/')}`;
}

/** Admits the connection with the unescaped path, and returns the escaped path that the backend gets. */
async function admitPath(ctx: RequestContext, resource: Resource, kind: string): Promise<string> {
  const escaped = ctx.info.params.path!;
  const path = decodedPath(escaped);
  const admitted = text((await admitConnect(ctx, resource, kind, path === '' ? {} : { path })).path);
  // Only the escaped form has the bytes that are not UTF-8.
  return cleanPath(admitted === path ? escaped : canonicalPath(admitted.replaceAll('%', '%25')));
}

/** Any request below `proxy` of a node, pod or service: passed on with its method, query and body. */
export async function serveProxy(ctx: RequestContext, resource: Resource): Promise<Response> {
  const { name: id, resource: plural } = ctx.info;
  if (!isProxied(plural)) throw new TypeError(`no proxy of ${plural}`);
  const kind = kinds[plural];
  const path = await admitPath(ctx, resource, kind.options);
  const target = parseTarget(id);
  if (target === undefined) throw badRequest(`invalid ${kind.word} request ${JSON.stringify(id)}`);
  const found = await kind.locate(ctx, target, id);
  const landed = ctx.longRunning(resource);
  return passOn(ctx, { ...found, path, prefix: ctx.info.params.base! }).finally(landed);
}
