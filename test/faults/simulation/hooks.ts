// Lets plain Node.js load the Durable Object: the runtime's own module, SQL as text, and the observed parts.
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { editedText } from '../edits/index.ts';

const local = (file: string) => new URL(file, import.meta.url).href;
/** Modules that `observed.ts` stands in for, except to itself. */
const OBSERVED = ['replica/driver/driver.ts', 'replica/sql/raft-log.ts', 'keyspace/state.ts', 'keyspace/watch.ts'].map(
  (file) => local(`../../../durable-objects/${file}`),
);
/** Modules that `isolate-state.ts` stands in for, except to itself and to them. */
const STATEFUL = ['memory-budget.ts', 'watch-quota.ts'].map((file) => local(`../../../src/util/${file}`));
const ISOLATE_STATE = local('./isolate-state.ts');
/** Reads that are under way when a run ends would keep its slots. */
const BOUNDED_GET = local('../../../src/keyspace/shared/bounded-get.ts');

registerHooks({
  resolve(specifier, context, next) {
    if (specifier === 'cloudflare:workers') return { url: local('./cloudflare-workers.ts'), shortCircuit: true };
    const resolved = next(specifier, context);
    if (STATEFUL.includes(resolved.url) && ![ISOLATE_STATE, ...STATEFUL].includes(context.parentURL ?? ''))
      return { url: ISOLATE_STATE, shortCircuit: true };
    if (!OBSERVED.includes(resolved.url) || context.parentURL?.endsWith('/observed.ts')) return resolved;
    return { url: local('./observed.ts'), shortCircuit: true };
  },
  load(url, context, next) {
    if (url === BOUNDED_GET) return { ...next(url, context), source: editedText('resettable-slots') };
    if (!url.endsWith('.sql')) return next(url, context);
    const text = JSON.stringify(readFileSync(fileURLToPath(url), 'utf8'));
    return { format: 'module', source: `export default ${text};`, shortCircuit: true };
  },
});
