/**
 * The deployed entry point. Every isolate evaluates it within the platform's start-up limit, so the API server is imported
 * on first use; an isolate that holds only replicas never loads it.
 */
import './util/freeze-prototypes.ts';
import { controlLoopsClass } from '../durable-objects/control-loops/entry.ts';
import { requiringName } from '../durable-objects/named.ts';
import { Replica as ReplicaObject } from '../durable-objects/replica.ts';
import { TelemetryObject } from '../durable-objects/telemetry/index.ts';
import { serveAsset } from './deployment/assets.ts';
import type { Bindings } from './protocol/bindings.ts';
import { ledgerClient } from './protocol/services/usage.ts';

export { LoopsGateway } from '../durable-objects/control-loops/entry.ts';
export { ReplicaGateway } from '../durable-objects/gateway.ts';
// Works without its name, and a reset would disconnect its agent.
export { Tunnel } from '../durable-objects/tunnel/index.ts';

export const Replica = requiringName(ReplicaObject);

export const ControlLoops = requiringName(
  controlLoopsClass(
    async (env, id) => (await import('./deployment/index.ts')).connectLoops(env, id),
    async (env) => (await import('./deployment/index.ts')).deploymentOf(env),
  ),
);

class ConnectedTelemetry extends TelemetryObject {
  constructor(ctx: DurableObjectState, env: Bindings) {
    super(ctx, async () => (await import('./deployment/index.ts')).connectAuditWebhook(env, ctx.id), {
      readFootprint: async (uid, map) => (await import('./keyspace/admin/footprint.ts')).readFootprint(env, uid, map),
      record: async (reading) => ledgerClient(env)?.record(reading),
    });
  }
}

export const Telemetry = requiringName(ConnectedTelemetry);

/** Kept, because each `import()` costs several promise jobs. */
let deployment: typeof import('./deployment/index.ts') | undefined;

export default {
  async fetch(request, env): Promise<Response> {
    const asset = serveAsset(request, env);
    if (asset !== undefined) return asset;
    deployment ??= await import('./deployment/index.ts');
    return deployment.serve(request, env);
  },
} satisfies ExportedHandler<Bindings>;
