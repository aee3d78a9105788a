/** Runs before each test file that shares its process with others, and keeps it from affecting them. */
// It starts its service in the folder that was current when it was loaded, which must not be a test's temporary one.
import 'esbuild';
import { afterAll, expect, vi } from 'vitest';
import { registerLoader } from './loader.ts';
import { resetModuleState } from './module-state.ts';
import { endBackgroundWork } from './timers.ts';

const GLOBALS = [
  'fetch',
  'Date',
  'Request',
  'Response',
  'WebSocket',
  'WebSocketPair',
  'crypto',
  'setTimeout',
  'console',
];

const processState = (): object => ({
  env: { ...process.env },
  cwd: process.cwd(),
  exitCode: process.exitCode,
  globals: Object.fromEntries(GLOBALS.map((name) => [name, Reflect.get(globalThis, name)])),
});

registerLoader();
resetModuleState();
const before = processState();

afterAll(async () => {
  vi.restoreAllMocks();
  vi.useRealTimers();
  await endBackgroundWork();
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
  expect(processState(), 'what this file leaves to the next; use vi.stubEnv or vi.stubGlobal').toEqual(before);
});
