/**
 * A thread that reads one list straight from a Worker isolate. The main thread holds both ends of thousands of TLS
 * connections, and there the garbage collections for a large body take more CPU than the server does.
 */
import { once } from 'node:events';
import { get, type IncomingMessage, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { parentPort, workerData } from 'node:worker_threads';
import { TextSearch } from './text-search.ts';

export interface ListJob {
  request: RequestOptions;
  /** Text that occurs once per item, and text at which to stop. */
  item: string;
  end: string | undefined;
}

export interface ListResult {
  bytes: number;
  items: number;
  ms: number;
}

const TIMEOUT_MS = 600_000;

const job = workerData as ListJob;
const started = performance.now();
const request = get({ ...job.request, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) });
const [response] = (await once(request, 'response')) as [IncomingMessage];
if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${await text(response)}`);
const itemSearch = new TextSearch(job.item);
const endSearch = job.end === undefined ? undefined : new TextSearch(job.end);
let [bytes, items] = [0, 0];
for await (const chunk of response as AsyncIterable<Buffer>) {
  const end = endSearch?.next(chunk)[0];
  bytes += end ?? chunk.length;
  items += itemSearch.next(chunk.subarray(0, end)).length;
  if (end !== undefined) break;
}
parentPort!.postMessage({ bytes, items, ms: performance.now() - started } satisfies ListResult);
