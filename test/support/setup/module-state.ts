/** Gives each test file the state of a new isolate, although files share the loaded modules. */

/** The top-level variables through which one test file could affect the next. Caches of pure functions are left out. */
export const STATE: Readonly<Record<string, readonly string[]>> = {
  'durable-objects/control-loops/trial-queue.ts': ['isolateTrials'],
  'durable-objects/named.ts': ['namelessAlarms'],
  'src/apiserver/audit/allowance.ts': ['accounts'],
  'src/apiserver/authn/issued-token.ts': ['revoked'],
  'src/apiserver/discovery/openapi/routes.ts': ['tenantBodies'],
  'src/apiserver/flowcontrol/limits/seats.ts': ['isolateSeats'],
  'src/apiserver/flowcontrol/limits/shares.ts': ['groupMemory'],
  'src/apiserver/flowcontrol/limits/stage.ts': ['delayedRejections'],
  'src/apiserver/flowcontrol/watch-stage.ts': ['arrivals', 'openings'],
  'src/management/snapshots/jobs.ts': ['paused'],
  'src/apiserver/ingress/budgets.ts': ['held', 'debts'],
  'src/apiserver/policy/bundle.ts': ['cache', 'loading'],
  'src/apiserver/policy/default-rbac.ts': ['pool', 'characters'],
  'src/apiserver/policy/group-commit.ts': ['queues'],
  'src/apiserver/registry/watch/encoded-events.ts': ['recent', 'held'],
  'src/apiserver/routes/confirmation.ts': ['refreshed'],
  'src/apiserver/routes/health-probes.ts': ['passed'],
  'src/keyspace/shared/bounded-get.ts': ['slotsTakenUntil'],
  'src/local/files/files.ts': ['drained', 'warned'],
  'src/local/kubeconfig/reader.ts': ['warned'],
  'src/protocol/wire/multiplexer.ts': ['growth'],
  'src/protocol/platform-errors.ts': ['sources', 'bursts'],
  'src/protocol/spending-limit.ts': ['seenAt'],
  'src/util/compiled-cache.ts': ['entries', 'account'],
  'src/util/memory-budget.ts': ['isolateMemory'],
  'src/util/shutdown.ts': ['shutdown'],
  'src/util/watch-quota.ts': ['watchQuota'],
};

/**
 * In the order of evaluation, so that a cache registers with the new memory budget.
 * @public Imported by the code that {@link withReset} adds.
 */
export const resets: (() => void)[] = [];

export function resetModuleState(): void {
  for (const reset of resets) reset();
}

export const hasState = (file: string): boolean => Object.hasOwn(STATE, file);

/** Adds code to a module that runs its variables' initializers again. Lines and columns stay as they are. */
export function withReset(file: string, source: string): string {
  let [edited, statements] = [source, ''];
  for (const name of STATE[file]!) {
    // regex-dynamic: the names are the constants above
    const declaration = new RegExp(`^(?:export )?(?:const|let) ${name}\\b[^=]*= (.*|[^]*?\\n\\S+);$`, 'm');
    const [text, initializer] = declaration.exec(source) ?? [];
    if (text === undefined) throw new Error(`${file} does not declare ${name}. Update ${import.meta.filename}.`);
    edited = edited.replace(text, () => text.replace(`const ${name}`, `let   ${name}`));
    // An LRUCache tells those that point into it only when it is cleared.
    statements += `${name}?.clear?.(); ${name} = ${initializer};`;
  }
  return `${edited}\nimport { resets as __resets } from '${import.meta.url}';\n__resets.push(() => { ${statements} });`;
}
