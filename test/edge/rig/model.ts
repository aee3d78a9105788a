/** Limits and messages shared by the rig's Node.js side (`platform/`) and its wrapper inside workerd (`runtime/`). */
import { IDLE_LIMIT_MS, MAX_HEADER_BYTES, MAX_URL_BYTES } from '../../../src/protocol/edge.ts';
import type { Location } from '../../../src/protocol/groups/placement.ts';

export const LIMITS = {
  // https://developers.cloudflare.com/workers/platform/limits/
  variableBytes: 5 * 1024,
  urlBytes: MAX_URL_BYTES,
  headerBytes: MAX_HEADER_BYTES,
  // https://developers.cloudflare.com/durable-objects/platform/limits/
  rowBytes: 2_000_000,
  messageBytes: 32 * 1024 * 1024,
} as const;

/** Fails the calls that match. An omitted `from` or `to` matches every party. */
export interface Fault {
  /** A `silent` fault loses calls and messages without an error. A `slow` one adds 1.2 s to each round trip. */
  kind: 'overloaded' | 'retryable' | 'silent' | 'slow';
  /** Matches only what enters or leaves this region. */
  region?: Location;
  from?: string;
  to?: string;
  /** Fails only so many attempts from each isolate, and no socket. */
  attempts?: number;
}

/** Affects the alarms that the objects whose names match the pattern `to` set from now on. */
interface AlarmFault {
  to: string;
  /** Absent: the alarm never fires. */
  lateMs?: number;
}

/** https://developers.cloudflare.com/workers/platform/limits/ */
export interface InvocationLimits {
  /** Of the whole isolate, after a garbage collection. */
  memoryBytes: number;
  cpuMs: number;
  subrequests: number;
  /** That wait for their response headers at a time. */
  connections: number;
}

export const DEFAULT_LIMITS: InvocationLimits = {
  memoryBytes: 128e6,
  cpuMs: 30_000,
  subrequests: 10_000,
  connections: 6,
};

export const SPENDING_CAP = "Exceeded the account's spending cap for Durable Objects.";

/** Starts the console line by which an isolate reports an exceeded limit. */
export const EXCEEDED = 'edge rig: ';
/** On a 101 response whose socket leads to an object: a {@link PassedSocket} as JSON. */
export const SOCKET_HEADER = 'x-edge-socket';

export interface PassedSocket extends Party {
  isCoupled: boolean;
}

/** From the upload's `observability`. */
export interface LogSettings {
  enabled: boolean;
  invocations: boolean;
  redactsQuery: boolean;
}

/** The rules that a test can change while the rig runs. */
export interface Rules {
  /** Replace the defaults and the upload's own. */
  limits: Partial<InvocationLimits>;
  /** Whether calls to objects count as connections, which Cloudflare does not document. */
  objectCallsConnect: boolean;
  /** Other Workers on the deployment's zone: by host, the loopback origin that stands for each. */
  zoneWorkers: Record<string, string>;
  /** How long an object takes to start. */
  wakeMs: number;
  /** The edge ends a response or WebSocket that is silent for this long. 0: never. */
  idleTimeoutMs: number;
  /** The edge holds a response's headers until its body has this many bytes, or ends. */
  heldBytes: number;
  /** Whether `cf.clientAcceptEncoding` has the client's header, which the edge replaces. */
  reportsAcceptEncoding: boolean;
  /** Off only for earlier releases, which then compress for every client. Cloudflare would decode that, and the rig does not. */
  replacesAcceptEncoding: boolean;
  /** https://developers.cloudflare.com/durable-objects/platform/spend-management/ */
  atSpendingLimit: boolean;
  /** https://developers.cloudflare.com/network/websockets/ */
  webSockets: boolean;
  /** What the edge holds of a WebSocket to an object before it pauses the sender. */
  socketWindowBytes: number;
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
  /** Objects whose every access to storage fails. */
  damaged: string[];
}

export const DEFAULT_RULES: Rules = {
  limits: {},
  objectCallsConnect: false,
  zoneWorkers: {},
  wakeMs: 0,
  idleTimeoutMs: IDLE_LIMIT_MS,
  heldBytes: 1,
  reportsAcceptEncoding: true,
  replacesAcceptEncoding: true,
  atSpendingLimit: false,
  webSockets: true,
  socketWindowBytes: 4 << 20,
  rtt: 0,
  maxDepth: 16,
  waitUntilMs: 30_000,
  databaseBytes: 1e10,
  faults: [],
  alarms: [],
  damaged: [],
};

/** A Worker isolate or a Durable Object. */
export interface Party {
  name: string;
  region: Location;
}

const SLOW_MS = 600;

export const faultsBetween = ({ faults }: Rules, caller: Party, callee: Party): Fault[] =>
  faults.filter(
    ({ from = caller.name, to = callee.name, region }) =>
      (region === undefined || (caller.region === region) !== (callee.region === region)) &&
      from === caller.name &&
      to === callee.name,
  );

/** https://developers.cloudflare.com/durable-objects/reference/data-location/ */
export function latencyMs(rules: Rules, from: Party, to: Party): number {
  const [{ rtt }, a, b] = [rules, from.region, to.region];
  const faults = [...faultsBetween(rules, from, to), ...faultsBetween(rules, to, from)];
  const added = faults.some(({ kind }) => kind === 'slow') ? SLOW_MS : 0;
  if (a === b) return added;
  return added + (typeof rtt === 'number' ? rtt : (rtt[`${a}-${b}`] ?? rtt[`${b}-${a}`] ?? rtt.default ?? 0)) / 2;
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
  /** The limit of a call to a Dynamic Worker (`isolate`). */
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
  /** Summed over the objects: the time in which each could not hibernate. */
  activeMs: number;
  workerCpuMs: number;
  /** Not billed apart from `activeMs`. */
  objectCpuMs: number;
  /** Console lines, and invocations if the upload logs them. */
  logEvents: number;
  /** Of the console lines' text. */
  logBytes: number;
  /** The deepest call attempted. */
  maxDepth: number;
  /** Calls that exceeded the depth limit. */
  refusedCalls: number;
  /** Requests that still had work running when `waitUntil` ended. */
  cancelledRequests: number;
}

/** One Durable Object's part. */
export type ObjectUsage = Pick<
  Usage,
  'objectRequests' | 'objectMessages' | 'rowsRead' | 'rowsWritten' | 'activeMs' | 'objectCpuMs'
>;

export function noUsage(): Usage {
  return {
    workerRequests: 0,
    objectRequests: 0,
    objectMessages: 0,
    rowsRead: 0,
    rowsWritten: 0,
    activeMs: 0,
    workerCpuMs: 0,
    objectCpuMs: 0,
    logEvents: 0,
    logBytes: 0,
    maxDepth: 0,
    refusedCalls: 0,
    cancelledRequests: 0,
  };
}

export interface LiveSettings {
  rules: Rules;
  /** Version by party name; other parties run the first version. */
  assigned: Record<string, string>;
  /** By `objectKey`, the versions of the objects that a deferred code update has left running. */
  deferred: Record<string, string>;
}

/** Of one upload. */
export interface VersionSettings {
  /** Class name by binding name. */
  durableObjects: Record<string, string>;
  /** Also secrets and the version's metadata. */
  variables: Record<string, unknown>;
  limits: Partial<InvocationLimits>;
}

/** What the rig can tell an isolate to do. Arguments and results travel as JSON. */
export interface Commands {
  configure(settings: LiveSettings): void;
  resetCounts(): void;
  liveMemory(): number;
  usage(): Usage;
  objectUsage(): Record<string, ObjectUsage>;
  trace(): TraceEvent[];
  startsOf(name: string): number;
  /** By `objectKey`, the versions of the objects that are in memory. */
  awake(): Record<string, string>;
  restart(object: PlacedObject): Promise<void>;
  empty(object: PlacedObject): Promise<void>;
  startById(object: PlacedObject): Promise<number>;
  /** Calls an operation of a replica, exempt from all rules. */
  call(request: { object: PlacedObject; operation: string; body: number[] }): Promise<number[]>;
}

/** What an isolate can request from the rig. */
export interface PlatformCalls {
  place(request: { address: ObjectAddress; caller: Party }): PlacedObject;
  /** Time until the `waitUntil` of a request ends, at the earliest. */
  remainingMs(request: number): number;
}
