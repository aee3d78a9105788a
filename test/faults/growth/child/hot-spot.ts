import { readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';

const SHOWN = 3;

/** The source file of each line of an esbuild bundle. */
function sourcesOf(bundle: string): string[] {
  let source = '';
  return readFileSync(bundle, 'utf8')
    .split('\n')
    .map((line) => {
      if (/^\/\/ \S+\.[cm]?[jt]s$/.test(line)) source = line.slice(3);
      return source;
    });
}

/** Their caller says more about a fault. */
const HELPERS = /^src\/machinery\/api\/(object|fields)\.ts$/;

/** The project's functions with most samples. Time in libraries, built-ins and {@link HELPERS} counts for the caller. */
export function hotSpot({ nodes }: Profiler.Profile, bundle: string): string {
  const sources = sourcesOf(bundle);
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const samples = new Map<string, number>();
  const pending: [Profiler.ProfileNode, string][] = [[nodes[0]!, '']];
  let total = 0;
  for (const [{ callFrame, hitCount = 0, children = [] }, caller] of pending) {
    const source = callFrame.url.endsWith('.mjs') ? (sources[callFrame.lineNumber] ?? '') : '';
    const own = /^(src|durable-objects)\/|planted/.test(source) && !HELPERS.test(source);
    const name = own ? `${source} ${callFrame.functionName}`.trim() : caller;
    if (name !== '') {
      samples.set(name, (samples.get(name) ?? 0) + hitCount);
      total += hitCount;
    }
    for (const id of children) pending.push([byId.get(id)!, name]);
  }
  return [...samples]
    .sort(([, a], [, b]) => b - a)
    .slice(0, SHOWN)
    .map(([name, count]) => `${name} ${Math.round((100 * count) / Math.max(total, 1))}%`)
    .join(', ');
}
