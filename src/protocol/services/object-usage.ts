/** What Cloudflare bills for a Durable Object, as the object counts it. */

/** `requests` includes a twentieth of each WebSocket message. `rowsLoaded` are read to start. */
export type Billed = [rowsWritten: number, awakeSeconds: number, requests: number, rowsLoaded: number];

export const MESSAGES_PER_REQUEST = 20;

export const NOTHING_BILLED: Readonly<Billed> = [0, 0, 0, 0];

export interface ObjectUsage {
  /** When counting began. A replica of a rebuilt cluster has the old id, and counts from zero. */
  since: number;
  total: Billed;
  /** Of the last hour, by the start of each activity interval. */
  recent: [time: number, billed: Billed][];
}

export const sumBilled = (parts: readonly Readonly<Billed>[]): Billed =>
  NOTHING_BILLED.map((_, i) => parts.reduce((sum, part) => sum + (part[i] ?? 0), 0)) as Billed;

/** An isolate with requests reports to the Telemetry object this often, which takes a request and a row. */
export const REPORT_SECONDS = 10;

export const meteringOf = (activeSeconds: number): Billed => [
  activeSeconds / REPORT_SECONDS,
  0,
  activeSeconds / REPORT_SECONDS,
  0,
];
