/** Loads the server once for each isolate, so that isolates share no caches and no paused jobs. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { registerHooks, stripTypeScriptTypes } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { releaseFolder } from '../../support/release.ts';
import * as currentState from '../../support/setup/module-state.ts';
import { replaceGlobals } from './clock.ts';
import type * as isolate from './isolate.ts';

/** `clients` also holds the replicas and the scheduler. `operator` serves the requests of the first operation. */
export const ROLES = ['clients', 'operator', 'controller', 'standIn'] as const;
export type Role = (typeof ROLES)[number];
export type Modules = typeof isolate;

export interface Code {
  /** A commit, or `current`. */
  name: string;
  isolates: Record<Role, Modules>;
  /** Gives every isolate the state of a new one. */
  reset(): void;
}

const CHECKOUT = new URL('../../../', import.meta.url).href;
const ENTRY = 'test/faults/pairs/isolate.ts';
const QUERY = '?isolate=';

/** By the URL of the project folder. Releases come first, because they lie inside the checkout. */
const roots: [url: string, state: typeof currentState][] = [[CHECKOUT, currentState]];
const sources = new Map<string, string>();

const read = (url: string): string => readFileSync(fileURLToPath(url), 'utf8');

/** Where 0.4.0 has what the entry imports. */
const BEFORE_RUNS: [today: string, released: string][] = [
  ['lifecycle/runs/target', 'lifecycle/run-target'],
  ['lifecycle/runs/', 'lifecycle/'],
];

/** The same for 0.3.0. */
const BEFORE_FOLDERS: typeof BEFORE_RUNS = [
  ...BEFORE_RUNS,
  ['src/management/', 'src/apiserver/management/'],
  ['{ RUNTIME }', '{ WORKER as RUNTIME }'],
  ['keyspace/shared/dependencies', 'keyspace/surroundings'],
  ['keyspace/client/', 'keyspace/'],
  ['keyspace/routing/', 'keyspace/'],
];

function entryFor(root: string): string {
  const text = read(CHECKOUT + ENTRY);
  if (root === CHECKOUT) return text;
  const moves = existsSync(fileURLToPath(`${root}src/management`)) ? BEFORE_RUNS : BEFORE_FOLDERS;
  return moves.reduce((result, [today, released]) => result.replaceAll(today, released), text);
}

function sourceOf(url: string): string {
  const [root, state] = roots.find(([folder]) => url.startsWith(folder))!;
  const file = url.slice(root.length);
  const text = file === ENTRY ? entryFor(root) : read(url);
  const source = stripTypeScriptTypes(state.hasState(file) ? state.withReset(file, text) : text);
  return source.replaceAll(/\bimport\('[^']+'\)/g, 'inOrder($&)');
}

replaceGlobals();
registerHooks({
  resolve(specifier, context, next) {
    if (specifier === 'cloudflare:workers') return next(`${CHECKOUT}test/faults/simulation/cloudflare-workers.ts`);
    if (specifier.includes(QUERY)) return { url: specifier, shortCircuit: true };
    const role = context.parentURL?.split(QUERY)[1];
    const isRelative = specifier.startsWith('.') && specifier.endsWith('.ts');
    if (role === undefined || !(isRelative || specifier.startsWith('#'))) return next(specifier, context);
    const url = isRelative ? new URL(specifier, context.parentURL).href : next(specifier, context).url;
    return { url: url.endsWith('.ts') ? url + QUERY + role : url, shortCircuit: true };
  },
  load(url, context, next) {
    const [file = '', role] = url.split(QUERY);
    if (role !== undefined) {
      if (!sources.has(file)) sources.set(file, sourceOf(file));
      return { format: 'module', source: sources.get(file), shortCircuit: true };
    }
    if (url.endsWith('.sql'))
      return { format: 'module', source: `export default ${JSON.stringify(read(url))};`, shortCircuit: true };
    const isJsonImport = url.endsWith('.json') && context.conditions.includes('import');
    return next(url, isJsonImport ? { ...context, importAttributes: { type: 'json' } } : context);
  },
});

/** A release has its own list of the variables to reset. */
function stateOf(release: string): Promise<typeof currentState> {
  const options = { cwd: import.meta.dirname, encoding: 'utf8' } as const;
  const text = execFileSync('git', ['show', `${release}:test/support/setup/module-state.ts`], options);
  return import(`data:text/javascript;base64,${Buffer.from(stripTypeScriptTypes(text)).toString('base64')}`);
}

/** Without a release, that of the checkout. */
export async function loadCode(release?: string): Promise<Code> {
  const root = release === undefined ? CHECKOUT : `${pathToFileURL(releaseFolder(release)).href}/`;
  const state = release === undefined ? currentState : await stateOf(release);
  if (release !== undefined) roots.unshift([root, state]);
  const isolates: Partial<Code['isolates']> = {};
  for (const role of ROLES) isolates[role] = await import(root + ENTRY + QUERY + role);
  if (state.resets.length === 0) throw new Error('no module has registered its state, so cases would share it');
  return { name: release ?? 'current', isolates: isolates as Code['isolates'], reset: state.resetModuleState };
}
