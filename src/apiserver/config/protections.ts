/** The settings that keep a copy of a live cluster from calling its source's servers and from serving strangers. */
import { at, mapOf } from '../../machinery/api/fields.ts';
import type { JsonObject } from '../../machinery/api/object.ts';

export const PROTECTIONS = ['offline', 'skipSimulatedWebhooks', 'noAnonymous'] as const;
export type Protection = (typeof PROTECTIONS)[number];

/** Whether the settings turn a protection on. Undefined if they leave it out. */
export function stateOf(settings: object | undefined, protection: Protection): boolean | undefined {
  const isAnonymous = protection === 'noAnonymous';
  const value = at(settings as JsonObject, ...(isAnonymous ? ['authentication', 'anonymous'] : [protection]));
  if (value === undefined) return undefined;
  return isAnonymous ? at(value, 'enabled') !== true : value === true;
}

export const protectionsOn = (settings: object | undefined): Protection[] =>
  PROTECTIONS.filter((protection) => stateOf(settings, protection));

export const unionOf = (...lists: (readonly Protection[] | undefined)[]): Protection[] =>
  PROTECTIONS.filter((protection) => lists.some((list) => list?.includes(protection)));

/** Turns the protections on, except for those that `requested` has a value for. */
export function protect<T extends object>(settings: T, protections: readonly Protection[], requested: object): T {
  const result = { ...settings } as JsonObject;
  for (const protection of protections) {
    if (stateOf(requested, protection) !== undefined || stateOf(settings, protection)) continue;
    if (protection !== 'noAnonymous') result[protection] = true;
    else result.authentication = { ...mapOf(result.authentication), anonymous: { enabled: false, conditions: [] } };
  }
  return result as T;
}

/**
 * The protections that a cluster keeps: those on record, and those that a copy has on. Release 0.2.0 kept no record, so an
 * offline cluster counts as a copy, and so does one that has an import's settings and was taken online.
 */
export function keptProtections(settings: object | undefined, recorded: readonly Protection[] = []): Protection[] {
  const on = protectionsOn(settings);
  const wasImported =
    stateOf(settings, 'offline') === false && on.includes('skipSimulatedWebhooks') && on.includes('noAnonymous');
  return recorded.length > 0 || on.includes('offline') || wasImported ? unionOf(recorded, on) : [];
}

/**
 * The protections of a clone or snapshot of a cluster with this configuration. It has the same role bindings, so it
 * refuses anonymous requests even if the cluster was opened to them.
 */
export function passedProtections(config: { offline?: boolean; protections?: Protection[] }): Protection[] {
  if (!config.offline && !config.protections?.length) return [];
  const isClosed = config.offline || config.protections?.includes('noAnonymous');
  return unionOf(protectionsOn(config), isClosed ? ['noAnonymous'] : []);
}
