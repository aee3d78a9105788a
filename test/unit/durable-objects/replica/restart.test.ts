import { afterEach, expect, it, vi } from 'vitest';
import { IdentityStore } from '../../../../durable-objects/replica/sql/identity.ts';
import { migrate } from '../../../../durable-objects/replica/sql/sql.ts';
import { Replica } from '../../../../durable-objects/replica.ts';
import { decodeResponse } from '../../../../src/protocol/wire/messages.ts';
import { CALL_HEADER } from '../../../../src/protocol/wire/version.ts';
import { emptySql, migrations } from '../../../support/sqlite.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

it('a replica whose disk is full when it starts tries again until it can', async () => {
  vi.useFakeTimers();
  vi.spyOn(console, 'error').mockImplementation(() => undefined);
  vi.stubGlobal('WebSocketRequestResponsePair', class {});
  vi.stubGlobal('scheduler', { wait: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)) });
  const disk = emptySql();
  const store = new IdentityStore(disk);
  const named = { tenant: 't', shard: 'main', id: 1 };
  const founders = { 1: 'token' };
  for (const step of ['prepare', 'adopt', 'start'] as const) {
    store.join(
      { ...named, step, token: 'token', founders },
      () => migrate(disk, migrations()),
      () => 'token',
    );
  }
  let full = true;
  const exec: typeof disk.exec = (query, ...bindings) => {
    if (full && /^\s*(INSERT|UPDATE|DELETE|CREATE)/.test(query)) throw new Error('database or disk is full');
    return disk.exec(query, ...bindings);
  };
  const storage = {
    sql: { exec },
    transactionSync: (write: () => unknown) => write(),
    sync: async () => undefined,
    getAlarm: async () => null,
    setAlarm: async () => undefined,
  };
  const platform = { id: { name: 't/main/1' }, storage, getWebSockets: () => [] };
  const context = { ...platform, setWebSocketAutoResponse: () => undefined, waitUntil: () => undefined };
  const config = { tenant: { uid: 't', name: 't', replicas: [1] }, compactionIntervalSeconds: 60 };
  const replica = new Replica(context as never, { GUNWALE_CONFIG: JSON.stringify(config) } as never);
  const status = async () => decodeResponse(await replica.call('status', new Uint8Array(0))).status;
  expect(await status()).toBe('unavailable');
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await status()).toBe('unavailable');
  full = false;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await status()).toBe('ok');
});

it('a replica rejects calls and connections of a newer protocol version, and names its own', async () => {
  const replica = new Replica({ id: { name: 't/main/1' }, storage: { sql: emptySql() } } as never, {} as never);
  const responses = [await replica.call('join', new Uint8Array(0), '2')];
  for (const operation of ['watch', 'calls']) {
    const request = new Request(`http://replica/t/main/1/${operation}`, { headers: { [CALL_HEADER]: '2' } });
    responses.push(await (await replica.fetch(request)).bytes());
  }
  expect(responses.map(decodeResponse)).toMatchObject(Array(3).fill({ status: 'unsupportedVersion', revision: 1 }));
});
