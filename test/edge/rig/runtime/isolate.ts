/** The wrapper's state in one isolate: rules, loaded versions and counts. */
import { env } from 'cloudflare:workers';
import {
  DEFAULT_LIMITS,
  type InvocationLimits,
  type LiveSettings,
  type LogSettings,
  noUsage,
  type Party,
  type PlatformCalls,
  type TraceEvent,
  type Usage,
  type VersionSettings,
} from '../model.ts';

/** A party whose outgoing calls the rig intercepts. */
export interface Caller extends Party {
  isObject: boolean;
  depth: number;
  version: string;
}

interface RigBindings {
  SELF: Party;
  SETTINGS: LiveSettings;
  VERSIONS: Record<string, VersionSettings>;
  /** The compatibility flags. */
  FLAGS: string[];
  LOGS: LogSettings;
  PLATFORM: Fetcher;
  ASSETS?: Fetcher;
  EGRESS?: Fetcher;
  SNAPSHOTS?: R2Bucket;
  /** One namespace for each isolate that runs objects. */
  [isolate: string]: unknown;
}

/** Bounds what the trace adds to an isolate's memory. */
const MAX_TRACE_EVENTS = 20_000;

export const bindings = env as unknown as RigBindings;

export const isolate = {
  ...bindings.SETTINGS,
  /** The exports of each version. */
  versions: new Map<string, Record<string, unknown>>(),
  usage: noUsage(),
  objectUsage: new Map<string, Usage>(),
  /** How often each object was constructed, by name. */
  starts: new Map<string, number>(),
  /** Undefined once it has overflowed. */
  trace: [] as TraceEvent[] | undefined,
};

export const versionOf = ({ name }: Party): string => isolate.assigned[name] ?? isolate.versions.keys().next().value!;

/** An export of the caller's version, or else of the first version that has it. */
export function exportFor({ version }: Caller, exported: string): unknown {
  const { versions } = isolate;
  return [versions.get(version), ...versions.values()].map((exports) => exports?.[exported]).find(Boolean);
}

export function limitsOf({ version }: Caller): InvocationLimits {
  return { ...DEFAULT_LIMITS, ...bindings.VERSIONS[version]!.limits, ...isolate.rules.limits };
}

export const charging =
  (item: keyof Usage, object?: string) =>
  (amount: number): void =>
    charge(item, object, amount);

export function charge(item: keyof Usage, object: string | undefined, amount = 1): void {
  isolate.usage[item] += amount;
  if (object === undefined) return;
  if (!isolate.objectUsage.has(object)) isolate.objectUsage.set(object, noUsage());
  isolate.objectUsage.get(object)![item] += amount;
}

export function record(event: Omit<TraceEvent, 'at'>): void {
  if (isolate.trace?.length === MAX_TRACE_EVENTS) isolate.trace = undefined;
  isolate.trace?.push({ at: Date.now(), ...event });
}

export async function callPlatform<K extends keyof PlatformCalls>(
  name: K,
  argument: Parameters<PlatformCalls[K]>[0],
): Promise<ReturnType<PlatformCalls[K]>> {
  const init = { method: 'POST', body: JSON.stringify(argument) };
  return (await bindings.PLATFORM.fetch(`http://platform/${name}`, init)).json();
}

/** Bytes of the strings and buffers in a value. */
export function sizeOf(value: unknown): number {
  if (typeof value === 'string') return new TextEncoder().encode(value).length;
  if (value instanceof Blob) return value.size;
  if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) return value.byteLength;
  return typeof value === 'object' && value !== null ? totalSize(Object.values(value)) : 0;
}

export function totalSize(values: unknown[]): number {
  return values.reduce<number>((sum, value) => sum + sizeOf(value), 0);
}
