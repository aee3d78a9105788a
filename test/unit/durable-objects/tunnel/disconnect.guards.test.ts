/** Revocation and deletion close a node's tunnels. */
import { afterEach, expect, test, vi } from 'vitest';
import { Tunnel } from '../../../../durable-objects/tunnel/index.ts';
import { decodeTarget, TARGET_HEADER } from '../../../../src/apiserver/outbound/egress-protocol.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import { CLUSTERS, Management } from '../../management/lifecycle/support.ts';

afterEach(() => vi.unstubAllGlobals());

test("a Tunnel object closes its agent's socket when it is told to", async () => {
  vi.stubGlobal('WebSocketRequestResponsePair', class {});
  const socket = { readyState: WebSocket.OPEN, deserializeAttachment: Date.now, close: vi.fn() };
  const state = { id: {}, setWebSocketAutoResponse: vi.fn(), getWebSockets: () => [socket] };
  const tunnel = new Tunnel(state as unknown as DurableObjectState, {} as Bindings);
  expect((await tunnel.fetch(new Request('http://tunnel/disconnect?reason=revoked'))).status).toBe(204);
  expect(socket.close).toHaveBeenCalledWith(expect.any(Number), 'revoked');
});

/** A cluster `a` with one node. `closed` lists its tunnels that were told to close, and `egress` for the service. */
async function clusterWithNode(): Promise<{ management: Management; closed: string[] }> {
  const management = await Management.start();
  await management.create('a');
  const { uid } = (await management.deployment.find('a'))!.ref;
  const closed: string[] = [];
  const getByName = (name: string): object => ({
    fetch: async (url: string): Promise<Response> => {
      if (url.includes('/disconnect') && name.startsWith(uid))
        closed.push(name.endsWith('-applications') ? 'application tunnel' : 'tunnel');
      return new Response(null, { status: 204 });
    },
  });
  const fetch = async (_url: string, { headers }: RequestInit): Promise<Response> => {
    const target = decodeTarget(new Headers(headers).get(TARGET_HEADER)!);
    if ('close' in target && target.close === uid) closed.push('egress');
    return new Response(null, { status: 204 });
  };
  Object.assign<Bindings, object>(management.deployment.env, { TUNNEL: { getByName }, EGRESS: { fetch } });
  const { token } = (await management.call('POST', `${CLUSTERS}/a/nodes`, {})).body;
  expect((await management.call('POST', '/clusters/a/gunwale/v1/agent/join', { name: 'n' }, token)).status).toBe(201);
  expect(closed).toEqual([]);
  return { management, closed };
}

test('deleting a cluster closes its tunnels and its calls through the egress service', async () => {
  const { management, closed } = await clusterWithNode();
  await management.change('DELETE', `${CLUSTERS}/a`);
  expect(new Set(closed)).toEqual(new Set(['tunnel', 'application tunnel', 'egress']));
});

test("revoking a node's credential closes its tunnels", async () => {
  const { management, closed } = await clusterWithNode();
  await management.change('DELETE', `${CLUSTERS}/a/credentials?all=true`);
  expect(new Set(closed)).toEqual(new Set(['tunnel', 'application tunnel']));
});
