import { WorkerEntrypoint } from 'cloudflare:workers';
import type { Bindings } from '../../protocol/bindings.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { linkTo, parseReplicaUrl, type ReplicaLink } from '../../protocol/groups/address.ts';
import { type CreationRequest, creationRecord } from '../../protocol/groups/creation.ts';
import { tenantObject } from '../../protocol/groups/placement.ts';
import { tenantOfName } from '../../protocol/services/loops-object.ts';
import { SHARED_WATCHES, SINGLE_WATCH } from '../../protocol/wire/watch-streams.ts';
import { isIsolateStopped } from '../index.ts';
import type { ClusterId } from './gate.ts';
import {
  type GatewayCalls,
  type LogLevel,
  NAMESPACES,
  type ObjectTarget,
  TARGET_HEADER,
  type Target,
} from './protocol.ts';
import { stoppableSocket } from './streams.ts';

/** The isolate has its own, shorter timeouts. */
const CALL_MS = 60_000;

const WATCHES = [SHARED_WATCHES, SINGLE_WATCH];

/** A stopped cluster may still record the requests that it has served. */
const RECORDING: Target['binding'][] = ['AUDIT_LOG', 'TELEMETRY'];

/** The only binding of a cluster's isolate. The Worker that loaded it sets `props`, which the isolate cannot change. */
export class ClusterGateway extends WorkerEntrypoint<Bindings, ClusterId> implements GatewayCalls {
  override async fetch(incoming: Request): Promise<Response> {
    const { env } = this;
    const { uid } = this.ctx.props;
    const target = JSON.parse(incoming.headers.get(TARGET_HEADER) ?? '{}') as Target;
    const request = new Request(incoming, { redirect: 'manual', signal: incoming.signal });
    request.headers.delete(TARGET_HEADER);
    if (!RECORDING.includes(target.binding)) await this.#requireServing();
    switch (target.binding) {
      case 'REPLICA': {
        const operation = parseReplicaUrl(request.url)?.operation ?? '';
        const response = await this.#replica(target).upgrade(operation, incoming.signal);
        // A socket for watches cannot write, and the replicas end its streams at a suspension.
        if (response.webSocket === null || WATCHES.includes(operation)) return response;
        return stoppableSocket(response.webSocket, () => this.#isStopped());
      }
      case 'EGRESS':
        return (await import('./egress.ts')).forwardEgress(env, uid, request);
      case 'AUDIT_LOG':
        return env.AUDIT_LOG!.fetch(request);
      case 'PROCESS_STATS':
        if (!traitsOf(uid).trusted) throw this.#denied(target);
        return env.PROCESS_STATS!.fetch(request);
      case 'CREATIONS': {
        // It may only read, and only its own entries.
        const { shard } = await request.json<CreationRequest>();
        return Response.json(await creationRecord(env).has(uid, String(shard)));
      }
      default:
        // Its other routes run the Cluster controller and reset the controllers' budget.
        if (target.binding === 'LOOPS' && new URL(request.url).pathname !== '/stats') throw this.#denied(target);
        return tenantObject(env, this.#namespace(target), uid, target.name, target.location ?? null).fetch(request);
    }
  }

  async callReplica(target: ObjectTarget, operation: string, body: Uint8Array): Promise<Uint8Array> {
    await this.#requireServing();
    return this.#replica(target).call(operation, body, CALL_MS);
  }

  /** Cloudflare does not collect the console of a Dynamic Worker. */
  async log(level: LogLevel, text: string): Promise<void> {
    console[level === 'error' || level === 'warn' ? level : 'log'](String(text));
  }

  #isStopped(): Promise<boolean> {
    return isIsolateStopped(this.env, this.ctx.props);
  }

  async #requireServing(): Promise<void> {
    if (await this.#isStopped()) throw new Error(`cluster ${this.ctx.props.name} is suspended or deleted`);
  }

  #replica(target: ObjectTarget): ReplicaLink {
    const { uid } = this.ctx.props;
    const [tenant, shard = '', id] = target.name.split('/');
    if (tenant !== uid) throw this.#denied(target);
    return linkTo(this.env, uid, encodeURIComponent(shard), Number(id), undefined, target.location);
  }

  #namespace(target: ObjectTarget): DurableObjectNamespace {
    if (!NAMESPACES.includes(target.binding) || tenantOfName(target.name) !== this.ctx.props.uid)
      throw this.#denied(target);
    return this.env[target.binding]!;
  }

  #denied(target: Target): Error {
    return new Error(`the isolate of ${this.ctx.props.uid} may not call ${JSON.stringify(target)}`);
  }
}
