/** Lets Node.js load the Worker's modules as the bundler does. Vite's transform would slow every call between modules. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { hasState, withReset } from './module-state.ts';

const CHECKOUT = new URL('../../../', import.meta.url).href;
const RUNTIME_MODULE = import.meta.resolve('../../faults/simulation/cloudflare-workers.ts');

let isRegistered = false;

export function registerLoader(): void {
  if (isRegistered) return;
  isRegistered = true;
  registerHooks({
    resolve(specifier, context, next) {
      if (specifier === 'cloudflare:workers') return next(RUNTIME_MODULE, context);
      // vitest's hook reports each import to the main process, which doubles the time to load. Only watching needs that.
      if (process.env.VITEST_MODE === 'RUN' && specifier.startsWith('.') && specifier.endsWith('.ts'))
        return { url: new URL(specifier, context.parentURL).href, format: 'module-typescript', shortCircuit: true };
      return next(specifier, context);
    },
    load(url, context, next) {
      const file = url.replace(CHECKOUT, '');
      const text = (): string => readFileSync(fileURLToPath(url), 'utf8');
      if (hasState(file)) return { format: 'module-typescript', source: withReset(file, text()), shortCircuit: true };
      if (file.endsWith('.sql'))
        return { format: 'module', source: `export default ${JSON.stringify(text())};`, shortCircuit: true };
      const isJsonImport = file.endsWith('.json') && context.conditions.includes('import');
      return next(url, isJsonImport ? { ...context, importAttributes: { type: 'json' } } : context);
    },
  });
}
