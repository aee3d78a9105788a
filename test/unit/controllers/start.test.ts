import { expect, test, vi } from 'vitest';
import { controlLoopsClass } from '../../../durable-objects/control-loops/entry.ts';
// Loaded here, so that no test waits for it.
import '../../../durable-objects/control-loops/index.ts';
import { requiringName } from '../../../durable-objects/named.ts';
import { isRetryable } from '../../../src/protocol/platform-errors.ts';

type Handlers = Record<string, (...args: unknown[]) => Promise<unknown>>;

/** The storage has nothing but the alarm. */
function start(id: string, name?: string) {
  const [constructed, abort, setAlarm] = [vi.fn(), vi.fn(), vi.fn()];
  const Class = requiringName(
    class {
      constructor(_ctx: DurableObjectState, _env: unknown) {
        constructed();
      }
    },
  );
  const ctx = { id: { name, toString: () => id }, abort, storage: { setAlarm } };
  return { object: new Class(ctx as never, {}) as Handlers, constructed, abort, setAlarm };
}

test.each(['fetch', 'call', 'alarm', 'webSocketMessage', 'webSocketClose', 'webSocketError'])(
  '%s resets an object that has no name',
  async (handler) => {
    const { object, constructed, abort, setAlarm } = start(handler);
    expect(abort).not.toHaveBeenCalled();
    await expect(async () => object[handler]!()).rejects.toSatisfy(isRetryable);
    expect([constructed, abort, setAlarm].map(({ mock }) => mock.calls.length)).toEqual([0, 1, 0]);
  },
);

test('an alarm that never has a name is postponed for longer each time', async () => {
  vi.spyOn(Date, 'now').mockReturnValue(0);
  vi.spyOn(console, 'error').mockReturnValue();
  const fire = async (id: string, retryCount = 0): Promise<number | 'reset'> => {
    const { object, setAlarm } = start(id);
    return object.alarm!({ retryCount }).then(
      () => setAlarm.mock.calls[0]![0] / 1000,
      () => 'reset',
    );
  };
  const outcomes: unknown[] = [];
  while (outcomes.length < 13) outcomes.push(await fire('a'));
  expect(outcomes).toEqual(['reset', 'reset', 'reset', 15, 30, 60, 120, 240, 480, 960, 1920, 3600, 3600]);
  expect(await fire('in a new isolate', 3)).toBe(15);
  expect(start('a', 'named').constructed).toHaveBeenCalledOnce();
  expect(await fire('a')).toBe('reset');
  vi.restoreAllMocks();
});

test('control loops that failed to start are started again', async () => {
  const connection = { succession: { readCheckpoint: async () => undefined } };
  const connect = vi.fn().mockRejectedValueOnce(new Error('no connection')).mockResolvedValue(connection);
  const get = vi.fn().mockRejectedValueOnce(new Error('no storage')).mockResolvedValue(undefined);
  const loops = new (controlLoopsClass(connect, vi.fn()))(
    { id: { name: 't' }, storage: { get, put: vi.fn() } } as never,
    {},
  );
  const call = () => loops.fetch(new Request('http://loops/report-sizes'));
  await expect(call()).rejects.toThrow('no connection');
  await expect(call()).rejects.toThrow('no storage');
  expect([(await call()).status, (await call()).status]).toEqual([204, 204]);
  expect(connect).toHaveBeenCalledTimes(3);
});
