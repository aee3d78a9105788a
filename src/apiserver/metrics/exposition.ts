import { seriesBytes } from '../../protocol/services/series-limit.ts';
import { isolateMemory, type Reservation } from '../../util/memory-budget.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { gzipInit, prefersGzip } from '../request/compression.ts';
import { GzipSource } from '../request/gzip-source.ts';
import { type BodySource, StreamedResponse } from '../request/streamed-response.ts';
import { type Snapshot, textOf } from './prometheus.ts';

const CHUNK_LENGTH = 128 << 10;
const encoder = new TextEncoder();

/** Streams the text format, which for histograms is about ten times the size of the samples. */
export function metricsResponse(request: ClientRequest, snapshot: Snapshot, startedAtMs: number): Response {
  const headers = {
    'Content-Type': 'text/plain; version=0.0.4; charset=utf-8; escaping=underscores',
    'Process-Start-Time-Unix': String(Math.floor(startedAtMs / 1000)),
  };
  if (request.method === 'HEAD') return new Response(null, { headers });
  const source = new TextSource(snapshot);
  if (!prefersGzip(request)) return new StreamedResponse(source, { headers }, request.signal);
  return new StreamedResponse(new GzipSource(source), gzipInit(headers), request.signal);
}

class TextSource implements BodySource {
  bytes = 0;
  #text: Iterator<string> | undefined;
  readonly #memory: Reservation;
  #endStall: () => void;

  constructor(snapshot: Snapshot) {
    let size = 0;
    for (const { samples } of snapshot)
      for (const [name, key, { length }] of samples) size += seriesBytes(name, key, length);
    this.#text = textOf(snapshot);
    this.#memory = isolateMemory.charge(size, 'page');
    this.#endStall = this.#awaitClient();
  }

  async read(): Promise<Uint8Array | undefined> {
    if (this.#text === undefined) throw new Error('the scraper stalled while the server was short of memory');
    this.#endStall();
    let text = '';
    while (text.length < CHUNK_LENGTH) {
      const next = this.#text.next();
      if (next.done) break;
      text += next.value;
    }
    const chunk = encoder.encode(text);
    this.bytes += chunk.length;
    this.#endStall = this.#awaitClient();
    return chunk.length === 0 ? undefined : chunk;
  }

  #awaitClient(): () => void {
    return this.#memory.stalled(() => this.close());
  }

  close(): void {
    this.#text = undefined;
    this.#memory.release();
  }
}
