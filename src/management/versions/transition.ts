/** One change of a cluster's version, across the attempts to store its settings. */

import type { StoredSettings, VersionFence } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { deepEqual, type JsonValue } from '../../machinery/api/object.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import type { Steps } from '../../util/steps.ts';
import { isRollback, type VersionChange } from './change.ts';
import { checkObjects, requireNoBlockers } from './check.ts';
import { removedApiWarnings } from './removed-apis.ts';
import { settingsBlockers } from './settings.ts';

export { leftoversMarker, removeLeftovers } from './leftovers.ts';

/** How long a fence outlasts a writer that has crashed, and how much of that must be left to rely on it. */
const FENCE_MS = 600_000;
const FENCE_MARGIN_MS = 120_000;

const isSame = (a: unknown, b: unknown): boolean => deepEqual(a as JsonValue, b as JsonValue);

export class Transition {
  readonly #tenant: Tenant;
  readonly #warnings: string[] | undefined;
  #checked: { change: VersionChange; revision: Revision } | undefined;

  /** Continues the check that put up `fence`, unless the caller wants `warnings`, which take all objects. */
  constructor(tenant: Tenant, warnings: string[] | undefined, fence: VersionFence | undefined) {
    this.#tenant = tenant;
    this.#warnings = warnings;
    if (warnings === undefined && fence?.checked !== undefined)
      this.#checked = { change: { from: fence.checked.from, to: fence.to }, revision: fence.checked.revision };
  }

  /** Throws 422. A repeated check reads only the objects that have changed. `invalid`: see `settingsBlockers`. */
  async *check(change: VersionChange, stored: StoredSettings, invalid: string | undefined): Steps<void> {
    const since = isSame(this.#checked?.change, change) ? this.#checked?.revision : undefined;
    const { blockers, warnings, revision } = yield* checkObjects(this.#tenant.keyspace(), change, { since });
    if (since === undefined && this.#warnings !== undefined) {
      // The metrics count the controllers' requests too, and they use the APIs that a rollback removes.
      const serving = stored.state === undefined && !isRollback(change) ? this.#tenant : undefined;
      this.#warnings.push(...(await removedApiWarnings(change, serving)), ...warnings);
    }
    requireNoBlockers(this.#tenant.ref.name, [
      ...settingsBlockers(change, this.#tenant.source.given(stored), invalid),
      ...blockers,
    ]);
    this.#checked = { change, revision };
  }

  /**
   * The fence to store before checking again; undefined if the check is conclusive. The settings were read before it. An
   * upgrade removes nothing that the default gates and APIs let a client write.
   */
  missingFence(
    change: VersionChange,
    { fence }: StoredSettings,
    generation = fence?.generation,
  ): VersionFence | undefined {
    const { from, to } = change;
    if (!isRollback(change) && Object.keys({ ...from.featureGates, ...from.runtimeConfig }).length === 0)
      return undefined;
    const isUp = fence !== undefined && isSame(fence.to, to) && Date.now() < fence.until - FENCE_MARGIN_MS;
    if (isUp && fence.generation === generation) return undefined;
    return { to, until: Date.now() + FENCE_MS, generation, checked: { from, revision: this.#checked!.revision } };
  }
}
