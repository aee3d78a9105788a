/**
 * Parts of the checkout, for the `covers` of suites. Each is a folder or file at the top level or one below it, so files
 * can move between deeper folders.
 */

export const API: readonly string[] = ['src/apiserver', 'src/machinery'];

export const STORAGE: readonly string[] = [
  'src/keyspace',
  'src/protocol',
  'durable-objects/keyspace',
  'durable-objects/raft',
  'durable-objects/replica',
  'durable-objects/replica.ts',
  'migrations',
];

export const MANAGEMENT: readonly string[] = ['src/management', 'src/deployment'];

export const CONTROLLERS: readonly string[] = ['src/controllers', 'durable-objects/control-loops'];

/** All that the deploy bundle holds. */
export const WORKER: readonly string[] = [
  ...API,
  ...STORAGE,
  ...MANAGEMENT,
  ...CONTROLLERS,
  'durable-objects',
  'src/worker.ts',
  'src/isolating-worker.ts',
];

export const LOCAL: readonly string[] = ['src/local'];

export const CLI: readonly string[] = ['src/cli'];

/** What users type, and the pages that tell them to. */
export const MANUAL: readonly string[] = [...CLI, ...LOCAL, 'docs', 'README.md'];

export const ACTION: readonly string[] = ['src/action', 'action.yml'];

/** The manifests, charts and units that tests apply as users do. */
export const EXAMPLES: readonly string[] = ['docs/examples'];

/** The way from the server to a node or pod, and the add-ons that nodes run. */
export const NODES: readonly string[] = [
  ...CLI,
  ...EXAMPLES,
  'src/apiserver',
  'src/protocol',
  'durable-objects/tunnel',
];

/** A change here selects every suite. */
export const SHARED: readonly string[] = [
  'src/util',
  'test/runner',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'vitest.config.ts',
  'wrangler.toml',
];

/** The configuration of the static checks. */
export const CHECKS: readonly string[] = ['.dependency-cruiser.mjs', '.gitignore', 'biome.json', 'knip.config.js'];

/** Only the suites that run for every change read these. */
export const CHECKED_ALWAYS: readonly string[] = ['.ci', 'LICENSE', 'SECURITY.md'];
