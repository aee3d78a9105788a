import { beforeAll, describe, expect, test } from 'vitest';
import { authenticate } from '../../../../src/apiserver/authn/index.ts';
import { offeredProtocols } from '../../../../src/apiserver/authn/websocket-protocol.ts';
import type { Config } from '../../../../src/apiserver/config/index.ts';
import { makeConfig, makeDeps, statusOf } from './support.ts';

const carry = (token: string | Uint8Array) =>
  `base64url.bearer.authorization.k8s.io.${Buffer.from(token).toString('base64url')}`;
const asking = (protocols: string, more: Record<string, string> = {}) =>
  new Request('https://server/api', {
    headers: { upgrade: 'websocket', 'sec-websocket-protocol': protocols, ...more },
  });

describe('a token in the subprotocols of a WebSocket', () => {
  let config: Config;
  beforeAll(async () => {
    config = await makeConfig({ staticTokens: 'secret,ann,7\nschlüssel,bob,8' });
  });
  const ask = (request: Request) => authenticate(request, makeDeps(config));

  test.each([
    [`${carry('secret')}, base64.binary.k8s.io`, 'ann'],
    [`v4.channel.k8s.io,${carry('schlüssel')},x`, 'bob'],
    ['base64.binary.k8s.io', 'system:anonymous'],
    ['base64url.bearer.authorization.k8s.io., base64.binary.k8s.io', 'system:anonymous'],
  ])('%s: %s', async (protocols, name) => {
    expect((await ask(asking(protocols))).user.name).toBe(name);
  });

  test.each([
    ['nobody takes', `${carry('other')}, x`],
    ['is alone', carry('secret')],
    ['comes twice', `${carry('secret')}, ${carry('secret')}, x`],
    ['is padded', `${carry('secret')}==, x`],
    ['is no base64url', 'base64url.bearer.authorization.k8s.io.+++, x'],
    ['is no UTF-8', `${carry(new Uint8Array([0xff]))}, x`],
  ])('is 401 where it %s', async (_title, protocols) => {
    expect(await statusOf(ask(asking(protocols)))).toMatchObject({ code: 401, reason: 'Unauthorized' });
  });

  test('counts for upgrades alone, and behind the Authorization header', async () => {
    const plain = new Request('https://server/api', { headers: { 'sec-websocket-protocol': `${carry('other')}, x` } });
    expect((await ask(plain)).user.name).toBe('system:anonymous');
    const both = asking(`${carry('other')}, x`, { authorization: 'Bearer secret' });
    expect((await ask(both)).user.name).toBe('ann');
    const rescued = asking(`${carry('secret')}, x`, { authorization: 'Bearer other' });
    expect((await ask(rescued)).user.name).toBe('ann');
  });

  test('is not among what a server chooses from', () => {
    expect(offeredProtocols(asking(`a, ${carry('secret')},b`).headers)).toEqual(['a', 'b']);
    expect(offeredProtocols(new Headers())).toEqual([]);
  });
});
