/** The checks that keep a request from exposing a copy of a live cluster without asking for that. */

import { keptProtections, type Protection, protect, stateOf } from '../../apiserver/config/protections.ts';
import { CLUSTER_RESOURCE, type ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { at, mapOf } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import { conflict } from '../../machinery/status/status.ts';
import { differs } from '../lifecycle/guards/validation.ts';

/** With any authentication flag, the command of release 0.2.0 also sends the default of `--anonymous-auth`. */
function opensByDefault(settings: JsonObject, before: JsonObject | undefined): boolean {
  if (stateOf(settings, 'noAnonymous') !== false || stateOf(before, 'noAnonymous') === false) return false;
  const flags = mapOf(settings.flags);
  if ('anonymous-auth' in flags || 'authentication-config' in flags) return false;
  return Object.entries(flags).some(
    ([name, value]) => /^(oidc|requestheader|authentication)-/.test(name) && differs(value, at(before, 'flags', name)),
  );
}

/** Puts back the protections that a write leaves out of the spec. The schema has not been checked yet. */
export function admitProtections(spec: JsonObject, old: ClusterObject | undefined, warnings: string[]): void {
  const settings = spec.settings ?? {};
  if (!isObject(settings) || !isObject(settings.authentication ?? {})) return;
  const before = old?.spec.settings as JsonObject | undefined;
  const kept = keptProtections(before, old?.status?.protections);
  if ((spec.from !== undefined || kept.length > 0) && opensByDefault(settings, before))
    delete mapOf(settings.authentication).anonymous;
  const omitted = kept.filter((each) => stateOf(before, each) && stateOf(settings, each) === undefined);
  if (omitted.length === 0) return;
  spec.settings = protect(settings, omitted, settings);
  warnings.push(`the cluster keeps ${flagsFor(omitted)}: only an explicit value turns off a protection of a copy`);
}

const FLAGS: Readonly<Record<Protection, string>> = {
  offline: '--offline',
  skipSimulatedWebhooks: '--skip-simulated-webhooks',
  noAnonymous: '--anonymous-auth=false',
};

export const flagsFor = (protections: readonly Protection[]): string =>
  protections.map((each) => FLAGS[each]).join(' ');

/** Throws 409 if a snapshot needs protections that the user must first turn on in its target. */
export function requireProtections(name: string, missing: readonly Protection[]): void {
  // Without this one, webhooks that cannot be called reject writes, which exposes nothing.
  const flags = flagsFor(missing.filter((protection) => protection !== 'skipSimulatedWebhooks'));
  if (flags === '') return;
  const remedy =
    name === 'default' ? `start or deploy it with ${flags}` : `run "gunwale cluster update ${name} ${flags}"`;
  const why = `the snapshot is of a protected copy, whose webhooks and role bindings may be a live cluster's: ${remedy} first`;
  throw conflict(CLUSTER_RESOURCE, name, why);
}
