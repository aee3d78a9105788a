/**
 * Records scenarios, each against a new kube-apiserver. Repeat both commands with `KUBERNETES_VERSION` for each later release:
 *
 *     test/reference/build.sh kube-apiserver etcd
 *     sh test/runner/network.sh node test/unit/apiserver/admission/reference/record.ts [SCENARIO...]
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json, text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { type ControlPlane, withControlPlane } from '../../../../generator/server/control-plane.ts';
import { CHECKOUT } from '../../../../runner/execute.ts';
import { writeRecording } from './recordings.ts';
import { scenarios } from './scenarios.ts';
import { flagsOf, type Result, run, type Scenario, type Send, WEBHOOK_URL } from './steps.ts';
import { respondTo } from './webhook.ts';

/** Admission plugins read from informers, which lag behind a write. */
const SETTLE_MS = 300;

async function record(scenario: Scenario, { flags, authority: ca }: ControlPlane): Promise<Result[]> {
  const flag = (name: string): string => flags.find((one) => one.startsWith(`--${name}=`))!.split('=')[1]!;
  const [token] = readFileSync(flag('token-auth-file'), 'utf8').split(',');
  const common = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const send: Send = async ({ method, path, headers, settleMs = SETTLE_MS }, sent) => {
    const options = {
      host: '127.0.0.1',
      port: flag('secure-port'),
      ca,
      method,
      path,
      headers: { ...common, ...headers },
    };
    const [response] = await once(request(options).end(sent), 'response');
    const body = await json(response);
    if (response.statusCode < 300) await setTimeout(settleMs);
    return { status: response.statusCode, body };
  };
  const [cert, key] = ['crt', 'key'].map((type) => readFileSync(join(flag('cert-dir'), `apiserver.${type}`)));
  const webhook = createServer({ cert, key }, async (incoming, outgoing) => {
    outgoing.setHeader('content-type', 'application/json').end(JSON.stringify(respondTo(await text(incoming))));
  }).listen(Number(WEBHOOK_URL.port), WEBHOOK_URL.hostname);
  try {
    await setTimeout(1000);
    return await run(scenario, send, btoa(ca));
  } finally {
    webhook.close().closeAllConnections();
  }
}

const output = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' }).trim();

const [programs = '', module = ''] = output(join(CHECKOUT, 'test/reference/build.sh'), '--paths').split('\n');
const version = output(join(programs, 'kube-apiserver'), '--version').replace('Kubernetes v', '');
const folder = mkdtempSync(join(tmpdir(), 'admission-'));
try {
  for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(scenarios)) {
    const scenario = scenarios[name];
    if (scenario === undefined) throw new Error(`The scenario must be one of ${Object.keys(scenarios).join(', ')}.`);
    await withControlPlane({ version, programs, module }, folder, flagsOf(scenario, folder), async (server) =>
      writeRecording(name, version.split('.', 2).join('.'), await record(scenario, server)),
    );
  }
} finally {
  rmSync(folder, { recursive: true });
}
