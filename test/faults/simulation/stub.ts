import type { ReplicaCalls } from '../../../src/protocol/groups/address.ts';
import { CALL_HEADER } from '../../../src/protocol/wire/version.ts';
import { type Chain, chainFrom, type Network, type Place, type Server } from './network.ts';
import { breakSocket, type SocketEnd } from './sockets.ts';
import type { World } from './world.ts';

interface Upgradable extends Server {
  upgrade(client: Place, url: string, chain: Chain, receive: (response: Response | undefined) => void): void;
}

interface Init {
  signal: AbortSignal;
  headers: Record<string, string>;
}

export interface Stub extends ReplicaCalls {
  fetch(url: string, init: Init): Promise<Response>;
}

/** A Durable Object stub over the simulated network. */
export function stubOf(client: Place, object: Upgradable, world: World, network: Network): Stub {
  return {
    call: (operation, body, header) => network.call(client, object, operation, body, header),
    fetch: (url, init) => dial(client, object, url, world, network, init),
  };
}

/** Asks for a socket; an answer may never come. */
function dial(
  client: Place,
  object: Upgradable,
  url: string,
  world: World,
  network: Network,
  { signal, headers }: Init,
): Promise<Response> {
  const chain = chainFrom(client, headers[CALL_HEADER]);
  return new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(new Error('aborted')), { once: true });
    const there = network.transit(client, object);
    if (there === undefined) return;
    const arrive = (response: Response | undefined) => {
      const back = network.transit(object, client);
      const socket = response?.webSocket as unknown as SocketEnd | null | undefined;
      if (socket && (back === undefined || client.actor()?.alive === false)) breakSocket(socket);
      if (back === undefined) return;
      world.after(back, client.actor(), () => {
        if (response === undefined) reject(new Error('not reached'));
        else resolve(response);
      });
    };
    world.after(there, undefined, () => object.upgrade(client, url, chain, arrive));
  });
}
