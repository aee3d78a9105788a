/** The requests of a pod's unallocated claims, in the form that the search uses. */
import { at, int, mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../../machinery/api/object.ts';

/** A fault in a claim or class. It rules out every node. */
export class AllocationError extends Error {
  /** The index of the claim, if the message continues its name. */
  readonly claim: number | undefined;

  constructor(message: string, claim?: number) {
    super(message);
    this.claim = claim;
  }
}

export interface Constraint {
  /** Among those of its claim. */
  position: number;
  attribute: string;
  isDistinct: boolean;
}

/** A request, or one entry of its prioritized list. */
export interface Alternative {
  /** The index of its claim. */
  claim: number;
  /** `REQUEST` or `REQUEST/SUBREQUEST`. */
  name: string;
  request: string;
  /** Its position in the prioritized list, if it is in one. */
  rank: number | undefined;
  className: string;
  selectors: string[];
  /** Undefined for all devices that match. */
  count: number | undefined;
  isAdmin: boolean;
  tolerations: JsonObject[];
  /** Undefined if it requests none. */
  capacity: JsonObject | undefined;
  /** Those of its claim that apply to it. */
  constraints: Constraint[];
}

export type Request = readonly Alternative[];

export const selectorsOf = (owner: JsonValue | undefined): string[] =>
  objects(at(owner, 'selectors')).map((selector) => text(at(selector, 'cel', 'expression')));

/** Whether the `requests` of a constraint or config name the alternative. */
export const isNamedBy = (
  names: readonly string[],
  { name, request }: Pick<Alternative, 'name' | 'request'>,
): boolean => names.includes(request) || names.includes(name);

/** `devices` is the claim's `spec.devices`. */
export function requestsOf(devices: JsonObject, claim: number): Request[] {
  const constraints = objects(devices.constraints).map(({ requests, matchAttribute, distinctAttribute }, position) => ({
    position,
    names: texts(requests),
    attribute: text(matchAttribute ?? distinctAttribute),
    isDistinct: matchAttribute === undefined,
  }));
  const alternativeOf = (spec: JsonObject, request: string, rank?: number): Alternative => {
    const names = { request, name: rank === undefined ? request : `${request}/${text(spec.name)}` };
    return {
      ...names,
      claim,
      rank,
      className: text(spec.deviceClassName),
      selectors: selectorsOf(spec),
      count: spec.allocationMode === 'All' ? undefined : int(spec.count),
      isAdmin: spec.adminAccess === true,
      tolerations: objects(spec.tolerations),
      capacity: spec.capacity === undefined ? undefined : mapOf(at(spec, 'capacity', 'requests')),
      constraints: constraints.filter((one) => one.names.length === 0 || isNamedBy(one.names, names)),
    };
  };
  return objects(devices.requests).map(({ name, exactly, firstAvailable }) =>
    objects(firstAvailable).length > 0
      ? objects(firstAvailable).map((spec, rank) => alternativeOf(spec, text(name), rank))
      : [alternativeOf(mapOf(exactly), text(name))],
  );
}
