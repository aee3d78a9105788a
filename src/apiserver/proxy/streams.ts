import { isEnabled } from '../../machinery/api/features.ts';
import { text } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { badRequest, forbidden } from '../../machinery/status/status.ts';
import { offeredProtocols } from '../authn/websocket-protocol.ts';
import { attributesOf } from '../authz/attributes.ts';
import { AuthorizerError, authorize } from '../authz/index.ts';
import type { RequestContext } from '../context/context.ts';
import { TUNNEL_PREFIX } from '../outbound/egress-protocol.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { isWebSocket } from '../request/client-request.ts';
import { isUpgrade, type Location, passUpgradeOn } from './backend.ts';
import { admitConnect } from './connect.ts';
import { hasErrorStream, passCommandOn } from './error-stream.ts';
import { containerOf, kubeletOfPod, podOf } from './pod.ts';
import { type Fields, readQuery } from './query.ts';

const STREAM_FIELDS: Fields = { stdin: 'flag', stdout: 'flag', stderr: 'flag', tty: 'flag', container: 'text' };

/** A call that becomes a stream to a pod: how its options are read, and what of them its kubelet gets. */
interface Call {
  kind: string;
  fields: Fields;
  /** What the options say even where the query does not. */
  always?: JsonObject;
  /** First part of the path at the kubelet. */
  path: string;
  query: (options: JsonObject) => [string, string][];
}

/** Names at the kubelet of the streams that are asked for. */
const streamsOf = (options: JsonObject): [string, string][] =>
  [
    ['stdin', 'input'],
    ['stdout', 'output'],
    ['stderr', 'error'],
    ['tty', 'tty'],
  ].flatMap(([name, at]): [string, string][] => (options[name!] === true ? [[at!, '1']] : []));

const calls = {
  exec: {
    kind: 'PodExecOptions',
    fields: { ...STREAM_FIELDS, command: 'texts' },
    always: { command: null },
    path: 'exec',
    query: (options) => [
      ...streamsOf(options),
      ...((options.command ?? []) as string[]).map((word): [string, string] => ['command', word]),
    ],
  },
  attach: { kind: 'PodAttachOptions', fields: STREAM_FIELDS, path: 'attach', query: streamsOf },
  portforward: {
    kind: 'PodPortForwardOptions',
    fields: { ports: 'ports' },
    path: 'portForward',
    query: ({ ports }) => (Array.isArray(ports) && ports.length > 0 ? [['port', ports.join(',')]] : []),
  },
} as const satisfies Record<string, Call>;

/** Whoever opens a stream by GET, as WebSockets do, must be allowed to create it. Throws 403 with the authorizers' reason. */
async function requireCreate({ user, info, policy, config }: RequestContext): Promise<void> {
  if (info.verb === 'create') return;
  if (!isEnabled(config, 'AuthorizePodWebsocketUpgradeCreatePermission')) return;
  await policy.decide(async (bundle) => {
    const asked = { ...attributesOf(user, info), verb: 'create' };
    const { decision, reason, error } = await authorize(asked, policy.data(bundle));
    if (decision === 'allow') return;
    if (error !== undefined) throw new AuthorizerError(error);
    throw forbidden({ group: info.group, name: info.resource }, info.name, reason);
  });
}

/**
 * Opens a stream to a pod through the kubelet of its node. Whoever opens one may create it, whatever the method. Throws
 * 400 for a pod without a node and for a request that is no upgrade.
 */
export async function serveStream(
  ctx: RequestContext,
  resource: Resource,
  name: keyof typeof calls,
): Promise<Response> {
  const call: Call = calls[name];
  const { namespace, name: podName } = ctx.info;
  const options = await admitConnect(ctx, resource, call.kind, {
    ...call.always,
    ...readQuery(ctx.url.searchParams, call.fields),
  });
  await requireCreate(ctx);
  const pod = await podOf(ctx, podName);
  const container = name === 'portforward' ? '' : `/${containerOf(pod, text(options.container))}`;
  const kubelet = await kubeletOfPod(ctx, pod);
  if (kubelet === undefined) throw badRequest(`pod ${podName} does not have a host assigned`);
  if (!isUpgrade(ctx.request)) throw badRequest('Upgrade request required');
  const query = new URLSearchParams(call.query(options)).toString();
  const url = `${kubelet.origin}/${call.path}/${namespace}/${podName}${container}${query === '' ? '' : `?${query}`}`;
  const translated = (type: 'remote-command' | 'port-forward'): Location['peer'] => ({
    ...kubelet.peer,
    bridge: { type },
  });
  // Also for a kubelet that could translate: it pings its runtime, which loses the end of a slow reader's output.
  if (name !== 'portforward' && hasErrorStream(ctx.request))
    return passCommandOn(ctx, url, translated('remote-command'));
  const needsTranslation = name === 'portforward' && offersTunnel(ctx.request) && !kubelet.translatesStreams;
  return passUpgradeOn(ctx, url, needsTranslation ? translated('port-forward') : kubelet.peer);
}

const offersTunnel = (request: ClientRequest): boolean =>
  isWebSocket(request) &&
  offeredProtocols(request.headers).some((one) => one.startsWith(TUNNEL_PREFIX) && one.endsWith('.k8s.io'));
