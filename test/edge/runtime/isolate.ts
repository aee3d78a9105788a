/** The wrapper's state in one isolate: rules, loaded versions and counts. */
import { env } from 'cloudflare:workers';
import { type LiveSettings, noUsage, type Party, type PlatformCalls, type TraceEvent } from '../model.ts';

/** A party whose outgoing calls the rig intercepts. */
export interface Caller extends Party {
  isObject: boolean;
  depth: number;
}

export interface Version {
  exports: Record<string, unknown>;
  /** Class name by binding name. */
  durableObjects: Record<string, string>;
}

interface RigBindings {
  SELF: Party;
  SETTINGS: LiveSettings;
  VARIABLES: Record<string, string>;
  PLATFORM: Fetcher;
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
  versions: new Map<string, Version>(),
  usage: noUsage(),
  /** How often each object was constructed, by name. */
  starts: new Map<string, number>(),
  /** Undefined once it has overflowed. */
  trace: [] as TraceEvent[] | undefined,
};

/** An export of the party's version, or else of the first version that has it. */
export function exportFor({ name }: Party, exported: string): unknown {
  const { versions, assigned } = isolate;
  const candidates = [versions.get(assigned[name] ?? ''), ...versions.values()];
  return candidates.map((version) => version?.exports[exported]).find(Boolean);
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
