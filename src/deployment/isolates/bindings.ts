/** Inside a cluster's isolate: the Worker's usual bindings, made of calls to the gateway. */
import type { Bindings } from '../../protocol/bindings.ts';
import type { Location } from '../../protocol/groups/placement.ts';
import {
  type GatewayCalls,
  type IsolateBindings,
  NAMESPACES,
  SERVICES,
  TARGET_HEADER,
  type Target,
} from './protocol.ts';

function fetcherOf(gateway: GatewayCalls, target: Target): Pick<Fetcher, 'fetch'> {
  return {
    fetch(input: RequestInfo | URL, init?: RequestInit): Promise<Response> {
      const headers = new Headers(init?.headers);
      headers.set(TARGET_HEADER, JSON.stringify(target));
      return gateway.fetch(input, { ...init, headers });
    },
  };
}

/** Offers what `tenantObject` and `linkTo` use. The gateway applies the jurisdiction. */
function namespaceOf(gateway: GatewayCalls, binding: (typeof NAMESPACES)[number]): object {
  const namespace = {
    jurisdiction: (): object => namespace,
    getByName(name: string, options?: { locationHint: Location }): object {
      const target = { binding, name, location: options?.locationHint };
      const call = (operation: string, body: Uint8Array): Promise<Uint8Array> =>
        gateway.callReplica(target, operation, body);
      return { ...fetcherOf(gateway, target), call };
    },
  };
  return namespace;
}

export function bindingsOf({ GATEWAY, TARGETS, VARIABLES }: IsolateBindings): Bindings {
  const all = [
    ...NAMESPACES.map((binding) => [binding, namespaceOf(GATEWAY, binding)] as const),
    ...SERVICES.map((binding) => [binding, fetcherOf(GATEWAY, { binding })] as const),
  ];
  const present = Object.fromEntries(all.filter(([binding]) => TARGETS.includes(binding)));
  return { ...VARIABLES, ...present };
}
