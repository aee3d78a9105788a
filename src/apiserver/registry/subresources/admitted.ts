import { deepCopy, type KubeObject } from '../../../machinery/api/object.ts';
import { StatusError } from '../../../machinery/status/status.ts';
import { admit, validate } from '../../admission/chain.ts';
import { decideWrite } from '../../policy/decide-write.ts';
import { attributesOf, type Scope } from '../../resources/scope.ts';
import { requireLiveNamespace } from '../live-namespace.ts';

/**
 * Admits what is posted to an endpoint that is a call rather than an object, and does it; plugins may change it in place.
 * `act` has what it makes of it validated. Where the policy that admitted it changes before `act` is done, all is done anew.
 * With `checksNamespace`, `act` makes its own write conditional on a live namespace.
 */
export function admitAndFill<T>(
  scope: Scope,
  object: KubeObject,
  act: (validated: (whole: KubeObject) => Promise<void>) => Promise<T>,
  { checksNamespace = false } = {},
): Promise<T> {
  const asked = deepCopy(object);
  return decideWrite(scope.ctx, async () => {
    // Whoever does this anew begins with what the client sent; `act` knows the object by its identity.
    for (const key of Object.keys(object)) delete object[key];
    Object.assign(object, deepCopy(asked));
    const plugins = scope.ctx.plugins;
    const attributes = attributesOf(scope, 'CREATE', object, undefined);
    // Runs beside the reads of the plugins and of `act`, so that it adds no round trip.
    const namespace = checksNamespace ? undefined : requireLiveNamespace(scope);
    namespace?.catch(() => undefined);
    try {
      await admit(plugins, attributes);
      return await act(async (whole) => {
        await namespace;
        await validate(plugins, { ...attributes, object: whole });
      });
    } catch (error) {
      // NamespaceLifecycle runs first upstream, so its rejection wins.
      if (error instanceof StatusError) await (namespace ?? requireLiveNamespace(scope));
      throw error;
    }
  });
}

/** {@link admitAndFill} where nothing is filled in. */
export const admitCall = <T>(scope: Scope, object: KubeObject, act: () => Promise<T>): Promise<T> =>
  admitAndFill(scope, object, async (validated) => {
    await validated(object);
    return act();
  });
