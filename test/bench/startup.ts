// CPU time of a new isolate: the deploy bundle beside the release's, on bare workerd, less an empty Worker's. Linux only.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Bundle, buildBundle } from '../edge/rig/bundle.ts';
import { median } from '../support/median.ts';
import { releaseFolder } from '../support/release.ts';
import { WORKERD, writeModules } from './workerd.ts';

const ROUNDS = 9;

function writeConfig(folder: string, bundle: Bundle) {
  const file = join(folder, 'config.capnp');
  writeFileSync(
    file,
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [(name = "main", worker = (${writeModules(folder, bundle)}))],
      sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")]);`,
  );
  return file;
}

/** Milliseconds on the main thread until workerd listens, and until it has rejected a request for lack of bindings. */
async function measure(bundle: Bundle) {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-startup-'));
  const args = ['serve', writeConfig(folder, bundle), '--control-fd=3'];
  const child = spawn(WORKERD, args, { stdio: ['ignore', 'ignore', 'ignore', 'pipe'] });
  const cpu = () => Number(readFileSync(`/proc/${child.pid}/schedstat`, 'utf8').split(' ')[0]) / 1e6;
  try {
    const [event] = await once(child.stdio[3]!, 'data');
    const startup = cpu();
    await (await fetch(`http://127.0.0.1:${JSON.parse(event).port}/`)).text();
    return { startup, firstRequest: cpu() };
  } finally {
    child.kill('SIGKILL');
    rmSync(folder, { recursive: true });
  }
}

const current = await buildBundle();
const contents = 'export default { fetch: () => new Response() }';
const empty: Bundle = { ...current, modules: [{ name: current.main, type: 'ESModule', contents }] };
const release = await buildBundle(releaseFolder());
const rounds: Record<string, Awaited<ReturnType<typeof measure>>>[] = [];
for (let round = 0; round < ROUNDS; round++)
  rounds.push({ empty: await measure(empty), release: await measure(release), current: await measure(current) });

for (const phase of ['startup', 'firstRequest'] as const) {
  const medianOf = (name: string) => median(rounds.map((round) => round[name]![phase] - round.empty![phase]));
  const [ours, theirs] = [medianOf('current'), medianOf('release')];
  console.log(`${phase}: ${ours.toFixed(0)} ms, release ${theirs.toFixed(0)} ms, ratio ${(ours / theirs).toFixed(2)}`);
}
