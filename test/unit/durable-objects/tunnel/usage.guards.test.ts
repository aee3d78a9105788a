/** What a tunnel is billed for reaches its cluster's account, at a small and bounded cost. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { AgentConnection } from '../../../../durable-objects/tunnel/connection.ts';
import { TunnelUsage } from '../../../../durable-objects/tunnel/usage.ts';
import { SocketReports } from '../../../../src/cli/agent/socket-reports.ts';
import { ledgerClient, monthOf } from '../../../../src/protocol/services/usage.ts';
import { MemoryTelemetry } from '../../management/usage/support.ts';

const HEAD = { method: 'GET', headers: [], hasBody: false };

beforeEach(() => void vi.useFakeTimers({ now: Date.UTC(2026, 2, 10) }));
afterEach(() => void vi.useRealTimers());

/** A new instance of a cluster's Tunnel object, as after a hibernation. */
function load({ env }: MemoryTelemetry, uid = 'a') {
  const name = `${uid}/tunnel/one`;
  const usage = new TunnelUsage({ name, toString: () => name } as DurableObjectId, env);
  const socket = { readyState: WebSocket.OPEN, send: vi.fn(), close: vi.fn() };
  const connection = new AgentConnection(socket as unknown as WebSocket, Date.now() - 60_000, Date.now, usage);
  return { usage, socket, connection };
}

/** Seconds and requests by cluster. */
async function accounts({ env }: MemoryTelemetry): Promise<Record<string, unknown>> {
  await vi.advanceTimersByTimeAsync(0);
  const { entries } = await ledgerClient(env)!.query({ month: monthOf(Date.now()) });
  return Object.fromEntries(entries.map(({ uid, totals }) => [uid, [totals.activeSeconds, totals.objectRequests]]));
}

test('sparse calls add up across hibernations, for their own cluster, with no timer between them', async () => {
  const telemetry = new MemoryTelemetry();
  for (let i = 0; i < 20; i++) {
    const { usage, connection } = load(telemetry, i % 2 === 0 ? 'a' : 'b');
    usage.request();
    const calls = [connection.open(HEAD)!, connection.open(HEAD)!];
    await vi.advanceTimersByTimeAsync(i % 2 === 0 ? 500 : 2_000);
    for (const call of calls) call.reset('context canceled');
    expect(vi.getTimerCount()).toBe(0);
    await vi.advanceTimersByTimeAsync(60_000);
  }
  expect(telemetry.calls).toEqual([]);
  for (const uid of ['a', 'b', 'a', 'unused']) await load(telemetry, uid).usage.flush();
  expect(await accounts(telemetry)).toEqual({ a: [5, 10], b: [20, 10] });
});

test('a long call is reported each minute, and its rest when the agent leaves', async () => {
  const telemetry = new MemoryTelemetry();
  const { usage, connection } = load(telemetry);
  connection.open(HEAD);
  connection.receive('closed 0');
  await vi.advanceTimersByTimeAsync(150_000);
  expect(telemetry.calls).toHaveLength(2);
  connection.close('its agent disconnected');
  usage.agentLeft();
  expect(await accounts(telemetry)).toEqual({ a: [150, 0] });
});

test("WebSockets count once for the time that any is open, with the agent's count of their messages", async () => {
  const telemetry = new MemoryTelemetry();
  const { usage, connection } = load(telemetry);
  const reports = new SocketReports((text) => connection.receive(text));
  for (let i = 0; i < 2; i++) reports.opened();
  for (let i = 0; i < 40; i++) reports.message();
  for (let i = 0; i < 2; i++) {
    await vi.advanceTimersByTimeAsync(100_000);
    reports.closed();
  }
  await vi.advanceTimersByTimeAsync(100_000);
  expect(vi.getTimerCount()).toBe(0);
  connection.close('revoked');
  await usage.flush();
  expect(await accounts(telemetry)).toEqual({ a: [200, 2] });
});

test('the WebSockets of an agent that falls silent count for a minute', async () => {
  const telemetry = new MemoryTelemetry();
  const { connection } = load(telemetry);
  connection.receive('open 0');
  await vi.advanceTimersByTimeAsync(3_600_000);
  connection.close('another connection of its agent took over');
  expect(await accounts(telemetry)).toEqual({ a: [60, 0] });
});

test("an agent's reports cannot flood the ledger, and have a bound", async () => {
  const telemetry = new MemoryTelemetry();
  const { connection, usage } = load(telemetry);
  for (let i = 0; i < 50; i++) {
    connection.receive(`closed ${'9'.repeat(16)}`);
    await vi.advanceTimersByTimeAsync(100);
  }
  expect(telemetry.calls).toHaveLength(1);
  // The counts of the first 30 s, and of the 4.9 s after them. The agent leaves within the pause.
  usage.agentLeft();
  await vi.advanceTimersByTimeAsync(0);
  usage.messages(1_000);
  usage.agentLeft();
  expect(await accounts(telemetry)).toEqual({ a: [0, 45_000 + 7_350] });
});

test.for(['open -1', 'open 1e9', 'open', 'hello'])('the text %j closes the tunnel', (text) => {
  const { socket, connection } = load(new MemoryTelemetry());
  connection.receive(text);
  expect(socket.close).toHaveBeenCalledWith(1008, expect.stringContaining('unexpected message'));
});

test('a reading whose response is lost is repeated after ten minutes, and counts once', async () => {
  const log = vi.spyOn(console, 'error').mockImplementation(() => undefined);
  onTestFinished(() => log.mockRestore());
  const telemetry = new MemoryTelemetry();
  telemetry.afterCall = () => {
    throw new Error('lost');
  };
  load(telemetry).connection.receive('closed 20000');
  await vi.advanceTimersByTimeAsync(300_000);
  telemetry.afterCall = undefined;
  load(telemetry).usage.request();
  await vi.advanceTimersByTimeAsync(300_000);
  expect(telemetry.calls).toHaveLength(1);
  load(telemetry).usage.request();
  await vi.advanceTimersByTimeAsync(0);
  expect(telemetry.calls).toHaveLength(2);
  expect(await accounts(telemetry)).toEqual({ a: [0, 1_000] });
});
