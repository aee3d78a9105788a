import type { Bindings } from '../bindings.ts';
import { type Location, tenantObject } from '../groups/placement.ts';

/**
 * A generation of the controllers, or the location of an object that only runs the Cluster controller. It follows `@` in
 * the object's name. Earlier releases find no tenant for such a name, so after a rollback only generation 0 works.
 */
export type LoopsInstance = number | Location;

export const loopsName = (tenant: string, instance: LoopsInstance): string =>
  instance === 0 ? tenant : `${tenant}@${instance}`;

/** The name of each of a tenant's Durable Objects starts with its uid. */
export const tenantOfName = (name: string): string => name.split(/[/@]/)[0]!;

/** Whether the object is named after a location, and belongs to no generation. */
export const isStandIn = (name: string): boolean => Number.isNaN(generationOfName(name));

export const generationOfName = (name: string): number => Number(name.split('@')[1] ?? 0);

/** Undefined in a process that has no ControlLoops objects. */
export const loopsObject = (
  env: Bindings,
  tenant: string,
  instance: LoopsInstance,
  location?: Location,
): DurableObjectStub | undefined =>
  env.LOOPS && tenantObject(env, env.LOOPS, tenant, loopsName(tenant, instance), location);
