import { ControlLoopsObject } from '../../../durable-objects/control-loops/index.ts';
import type { LoopConnection } from '../../../src/controllers/runtime/connection.ts';
import type { Cluster } from './support.ts';

/** A cluster's loops as deployed, on `Date` and timers, which the test may fake. They store nothing. */
export function timedLoops(cluster: Cluster, overrides: object = {}): ControlLoopsObject {
  const nothing = async () => undefined;
  const methods = ['get', 'put', 'delete', 'sync', 'getAlarm', 'setAlarm', 'deleteAlarm'];
  const ctx = { storage: Object.fromEntries(methods.map((name) => [name, nothing])), waitUntil: nothing };
  const connection: LoopConnection = Object.setPrototypeOf({ now: () => new Date(), ...overrides }, cluster.connection);
  return new ControlLoopsObject(ctx as never, connection, undefined, true);
}
