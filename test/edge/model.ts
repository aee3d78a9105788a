/** Limits and messages shared by the rig's Node.js side (`platform/`) and its wrapper inside workerd (`runtime/`). */
import type { Location } from '../../src/protocol/placement.ts';

export const LIMITS = {
  // https://developers.cloudflare.com/workers/platform/limits/
  variableBytes: 5 * 1024,
  urlBytes: 16 * 1024,
  headerBytes: 128 * 1024,
  // https://developers.cloudflare.com/durable-objects/platform/limits/
  rowBytes: 2_000_000,
  messageBytes: 32 * 1024 * 1024,
} as const;

/** Fails the calls that match. An omitted `from` or `to` matches every party. */
export interface Fault {
  kind: 'overloaded' | 'retryable';
  from?: string;
  to?: string;
}

/** Affects the alarms that the objects whose names match the pattern `to` set from now on. */
export interface AlarmFault {
  to: string;
  /** Absent: the alarm never fires. */
  lateMs?: number;
}

/** The rules that a test can change while the rig runs. */
export interface Rules {
  /** Round trip between two different regions in ms: one value, or values by `wnam-enam` and `default`. */
  rtt: number | Record<string, number>;
  /** https://developers.cloudflare.com/workers/observability/errors/#loop-limit */
  maxDepth: number;
  /** https://developers.cloudflare.com/workers/platform/limits/#duration */
  waitUntilMs: number;
  /** https://developers.cloudflare.com/durable-objects/platform/limits/ */
  databaseBytes: number;
  /** https://developers.cloudflare.com/durable-objects/best-practices/error-handling/ */
  faults: Fault[];
  /** https://developers.cloudflare.com/durable-objects/api/alarms/ */
  alarms: AlarmFault[];
}

export const DEFAULT_RULES: Rules = {
  rtt: 0,
  maxDepth: 16,
  waitUntilMs: 30_000,
  databaseBytes: 1e10,
  faults: [],
  alarms: [],
};

/** A Worker isolate or a Durable Object. */
export interface Party {
  name: string;
  region: Location;
}

export interface ObjectAddress {
  className: string;
  name: string;
  jurisdiction?: string | undefined;
  hint?: Location | undefined;
}

export interface PlacedObject extends ObjectAddress, Party {
  createdBy: string;
  /** Name of the isolate that runs it. */
  isolate: string;
}

/** Within a class and a jurisdiction, the name identifies an object. */
export function objectKey({ className, jurisdiction, name }: ObjectAddress): string {
  return JSON.stringify([className, jurisdiction, name]);
}

export interface TraceEvent {
  at: number;
  /** On a WebSocket, a `message` goes to the object and a `reply` comes back; a `call` is one call within a message. */
  kind: 'rpc' | 'fetch' | 'upgrade' | 'message' | 'reply' | 'call' | 'alarm' | 'isolate';
  from: string;
  to: string;
  operation: string;
  bytes: number;
  depth: number;
  error?: string;
  /** The limit of a call to a Dynamic Worker (`isolate`). Local workerd does not enforce it. */
  cpuMs?: number | undefined;
}

/** https://developers.cloudflare.com/durable-objects/platform/pricing/ says which of these are billed. */
export interface Usage {
  workerRequests: number;
  /** RPC calls, fetches, WebSocket upgrades and alarms. */
  objectRequests: number;
  /** WebSocket messages that objects received; 20 are billed as one request. */
  objectMessages: number;
  rowsRead: number;
  rowsWritten: number;
  /** The deepest call attempted. */
  maxDepth: number;
  /** Calls that exceeded the depth limit. */
  refusedCalls: number;
  /** Requests that still had work running when `waitUntil` ended. */
  cancelledRequests: number;
}

export function noUsage(): Usage {
  return {
    workerRequests: 0,
    objectRequests: 0,
    objectMessages: 0,
    rowsRead: 0,
    rowsWritten: 0,
    maxDepth: 0,
    refusedCalls: 0,
    cancelledRequests: 0,
  };
}

export interface LiveSettings {
  rules: Rules;
  /** Version by party name; other parties run the first version. */
  assigned: Record<string, string>;
}

/** What the rig can tell an isolate to do. Arguments and results travel as JSON. */
export interface Commands {
  configure(settings: LiveSettings): void;
  resetCounts(): void;
  liveMemory(): number;
  usage(): Usage;
  trace(): TraceEvent[];
  startsOf(name: string): number;
  restart(object: PlacedObject): Promise<void>;
  /** Calls an operation of a replica, exempt from all rules. */
  call(request: { object: PlacedObject; operation: string; body: number[] }): Promise<number[]>;
}

/** What an isolate can request from the rig. */
export interface PlatformCalls {
  place(request: { address: ObjectAddress; caller: Party }): PlacedObject;
  /** Time until the `waitUntil` of a request ends, at the earliest. */
  remainingMs(request: number): number;
}
