/** Telemetry objects in memory, with alarms on vitest's clock. */
import { vi } from 'vitest';
import { TelemetryObject } from '../../../../durable-objects/telemetry/index.ts';
import type { Footprint } from '../../../../src/protocol/services/usage.ts';
import { ledgerClient } from '../../../../src/protocol/services/usage.ts';

export class MemoryKv {
  readonly rows = new Map<string, unknown>();
  written = 0;

  get<T>(key: string): T | undefined {
    return structuredClone(this.rows.get(key)) as T | undefined;
  }

  put(key: string, value: unknown): void {
    this.written++;
    this.rows.set(key, structuredClone(value));
  }

  delete(key: string): boolean {
    this.written++;
    return this.rows.delete(key);
  }

  list<T>({ prefix = '', start = '', startAfter = '', end, limit }: SyncKvListOptions = {}): [string, T][] {
    const matches = (key: string): boolean =>
      key.startsWith(prefix) && key >= start && key > startAfter && (end === undefined || key < end);
    const keys = [...this.rows.keys()].filter(matches).sort();
    return keys.slice(0, limit).map((key) => [key, this.get<T>(key)!]);
  }
}

export class MemoryTelemetry {
  readonly stores = new Map<string, MemoryKv>();
  readonly alarms = new Map<string, number>();
  /** What the replicas of every cluster would report. */
  footprint: Footprint | undefined = { writes: 0, replicas: 3, storedBytes: 3e6 };
  /** The names of the objects that were called. */
  readonly calls: string[] = [];
  /** Runs after an object has served a call; throw to lose the response. */
  afterCall: ((name: string) => void) | undefined;
  readonly env = { TELEMETRY: { getByName: (name: string) => this.#stub(name) } as DurableObjectNamespace };

  #stub(name: string): object {
    return {
      fetch: async (url: string, init: RequestInit): Promise<Response> => {
        this.calls.push(name);
        const response = await this.#load(name).fetch(new Request(url, init));
        this.afterCall?.(name);
        return response;
      },
    };
  }

  /** A new instance each time, as after an eviction. */
  #load(name: string): TelemetryObject {
    const kv = this.stores.get(name) ?? new MemoryKv();
    this.stores.set(name, kv);
    const storage = {
      kv,
      getAlarm: async () => this.alarms.get(name) ?? null,
      setAlarm: async (at: number) => {
        this.alarms.set(name, at);
        kv.written++;
      },
      deleteAlarm: async () => this.alarms.delete(name),
      deleteAll: async () => kv.rows.clear(),
    };
    return new TelemetryObject({ id: { name }, storage } as never, () => Promise.reject(new Error('no webhook')), {
      readFootprint: async () => this.footprint,
      record: (reading) => ledgerClient(this.env)!.record(reading),
    });
  }

  /** Moves the clock, and returns the number of alarms that fired. */
  async pass(ms: number): Promise<number> {
    const end = Date.now() + ms;
    for (let fired = 0; ; fired++) {
      const [name, at] = [...this.alarms].sort((a, b) => a[1] - b[1])[0] ?? ['', Infinity];
      vi.setSystemTime(Math.max(Date.now(), Math.min(at, end)));
      if (at > end) return fired;
      this.alarms.delete(name);
      await this.#load(name).alarm();
    }
  }
}
