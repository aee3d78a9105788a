import type { Bindings } from './bindings.ts';
import { type Location, tenantObject } from './placement.ts';

/** The ControlLoops object of a tenant. Undefined in a process that has none. */
export const loopsObject = (env: Bindings, tenant: string, location?: Location): DurableObjectStub | undefined =>
  env.LOOPS && tenantObject(env, env.LOOPS, tenant, tenant, location);
