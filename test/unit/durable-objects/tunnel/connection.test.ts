import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AgentConnection } from '../../../../durable-objects/tunnel/connection.ts';
import { Multiplexer, type Stream } from '../../../../src/protocol/wire/multiplexer.ts';

const HEAD = { method: 'GET', headers: [], hasBody: false };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** `calls`: the agent's ends. */
function connect() {
  const calls: Stream[] = [];
  const agent = new Multiplexer(
    (frame) => connection.receive(frame.buffer as ArrayBuffer),
    (stream) => calls.push(stream),
  );
  const socket = { readyState: WebSocket.OPEN, send: (frame: Uint8Array) => agent.receive(frame) };
  const usage = { messages: vi.fn(), awakeUntil: vi.fn() };
  const connection = new AgentConnection(socket as unknown as WebSocket, Date.now(), Date.now, usage);
  return { connection, calls };
}

test('no timer keeps the object awake once the last call has ended', async () => {
  const { connection, calls } = connect();
  const [completed, cancelled] = [connection.open(HEAD)!, connection.open(HEAD)!];
  await Promise.all([completed.sendBody(null), calls[0]!.sendBody(null)]);
  await completed.body.getReader().read();
  expect([connection.calls, vi.getTimerCount()]).toEqual([1, 1]);
  cancelled.reset('context canceled');
  expect([connection.calls, vi.getTimerCount()]).toEqual([0, 0]);
});

test('a call after an idle time still fails if the agent does not acknowledge it', async () => {
  const { connection } = connect();
  connection.open(HEAD)!.reset('context canceled');
  const { head } = connection.open(HEAD)!;
  vi.advanceTimersByTime(6_000);
  await expect(head).rejects.toThrow('its agent does not respond');
  expect(vi.getTimerCount()).toBe(0);
});
