/** Stands in for etcd. It stores nothing: it passes the health check, and tells the API server its data folder. */
import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import { resolve } from 'node:path';
import { json } from 'node:stream/consumers';
import { URL, urlToHttpOptions } from 'node:url';
import { parseArgs } from 'node:util';
import { onStopSignal } from '../process/signals.ts';
import { UsageError } from '../usage.ts';

const DATA_PATH = '/gunwale/data-dir';
const TIMEOUT_MS = 5_000;

function firstHttpUrl(urls: string): URL | undefined {
  const [first = ''] = urls.split(',');
  return first.startsWith('http://') && URL.canParse(first) ? new URL(first) : undefined;
}

/** Serves until a signal. Ignores etcd's other flags. */
export async function etcd(args: string[]): Promise<number> {
  const options = { 'listen-client-urls': { type: 'string' }, 'data-dir': { type: 'string' } } as const;
  const { values } = parseArgs({ args, options, strict: false });
  const url = firstHttpUrl(String(values['listen-client-urls']));
  if (url === undefined) throw new UsageError('etcd needs --listen-client-urls=http://HOST:PORT.');
  const responses = new Map<string | undefined, object>([
    ['/health', { health: 'true', reason: '' }],
    [DATA_PATH, { dataDir: resolve(String(values['data-dir'] || 'default.etcd')) }],
  ]);
  const server = createServer((request, response) => {
    const body = responses.get(request.url);
    response.writeHead(body ? 200 : 404, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body ?? { message: 'Gunwale does not serve the etcd API.' }));
  });
  const stopped = new Promise(onStopSignal);
  await once(server.listen(Number(url.port || 80), urlToHttpOptions(url).hostname!), 'listening');
  await stopped;
  server.close().closeAllConnections();
  return 0;
}

/** The data folder of the stand-in at `--etcd-servers`, or undefined if none responds there. */
export async function etcdDataFolder(servers: string): Promise<string | undefined> {
  const url = firstHttpUrl(servers);
  if (url === undefined) return undefined;
  try {
    const request = get(new URL(DATA_PATH, url), { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    return ((await json(response)) as { dataDir?: string }).dataDir;
  } catch {
    return undefined;
  }
}
