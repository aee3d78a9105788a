// The scenario of management operations. Needs ../hooks.ts to be loaded first.
import crypto from 'node:crypto';
import { registerHooks, syncBuiltinESMExports } from 'node:module';
import { resetIsolateState } from '../isolate-state.ts';

registerHooks({
  resolve: (specifier, context, next) =>
    specifier === 'lru-cache' && context.parentURL?.endsWith('/snapshots/jobs.ts')
      ? { url: new URL('./isolate-cache.ts', import.meta.url).href, shortCircuit: true }
      : next(specifier, context),
  // The bundler imports JSON without an attribute.
  load: (url, context, next) =>
    next(
      url,
      url.endsWith('.json') && context.conditions.includes('import') ? { importAttributes: { type: 'json' } } : context,
    ),
});

// `Math.random` follows the seed.
Object.assign(crypto, { randomInt: (min: number, max: number) => min + Math.floor(Math.random() * (max - min)) });
syncBuiltinESMExports();

// Some modules use the memory budget as they load.
resetIsolateState();

export const { play } = await import('./run.ts');
