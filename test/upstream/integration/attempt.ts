/** Runs one test function in a process of its own, so that a panic or a hang costs only that test. */
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';
import { execute } from '../../runner/execute.ts';
import type { Settings } from './packages.ts';
import { folderOf, PROGRAM } from './program.ts';
import type { Selected } from './selection.ts';
import { SCRATCH } from './servers/folders.ts';
import { type Call, Session } from './session.ts';
import { judge, skipPattern, type Verdict } from './verdict.ts';

export interface AttemptOptions extends Settings {
  reference: boolean;
  timeoutSeconds: number;
  /** The path of the logs, without an extension. */
  stem: string;
}

/** Serves a session's calls one at a time. `close` waits for the last. */
async function listen(session: Session): Promise<{ url: string; close(): Promise<unknown> }> {
  let calls: Promise<unknown> = Promise.resolve();
  const server: Server = createServer((request, response) => {
    const body = json(request).catch(() => undefined) as Promise<object | undefined>;
    calls = calls
      .then(async () => session.respond({ ...(await body), action: request.url!.slice(1) } as Call))
      .catch((error: Error) => ({ error: error.message }))
      .then((reply) => response.end(JSON.stringify(reply ?? {})));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const close = (): Promise<unknown> => calls.then(() => server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close };
}

export async function attempt(test: Selected, options: AttemptOptions): Promise<Verdict> {
  const { stem, reference, builtIn = [] } = options;
  const timeoutSeconds = Math.max(options.timeoutSeconds, options.minTimeoutSeconds ?? 0);
  const cwd = folderOf(test.packageName);
  mkdirSync(dirname(stem), { recursive: true });
  for (const file of [`${stem}.log`, `${stem}.servers.log`]) writeFileSync(file, '');
  const session = new Session({ ...options, cwd, log: `${stem}.servers.log` });
  const runner = await listen(session);
  const run = [`^${test.name}$`, ...test.cases.map((part) => `(${part})`)].join('/');
  const args = ['-test.v', `-test.run=${run}`, `-test.skip=${skipPattern(test)}`, `-test.timeout=${timeoutSeconds}s`];
  let output = '';
  const { error } = await execute([PROGRAM, ...args], {
    cwd,
    env: {
      INTEGRATION_PACKAGE: test.packageName,
      INTEGRATION_RUNNER: runner.url,
      INTEGRATION_BUILT_IN: builtIn.join(),
      KUBECONFIG: '/dev/null',
      // Some tests write files with fixed names there.
      TMPDIR: mkdtempSync(join(SCRATCH, 'test-')),
      GOGC: '400',
    },
    timeoutSeconds: timeoutSeconds + 30,
    print(text) {
      output += text;
      appendFileSync(`${stem}.log`, text);
    },
  });
  await runner.close();
  const cleanUpError = await session.close().catch(({ message }: Error) => `cleaning up: ${message}`);
  return judge(test, { output, error: error ?? cleanUpError ?? undefined, servers: session.serverCount, reference });
}
