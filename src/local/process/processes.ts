import { copyFileSync, existsSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { writePrivately } from '../files/files.ts';
import { startReaper } from '../platform/children.ts';
import { buildFolder } from '../project.ts';
import type { Transport } from '../transport/transport.ts';
import { listenersOf } from './layout.ts';
import type { ProcessMeter } from './stats.ts';
import { type ProcessSpec, Supervisor } from './supervisor.ts';
import { WorkerClient } from './worker-client.ts';
import { CLUSTER_SCRIPT, type ClusterWiring, workerdConfig } from './workerd-config.ts';

export type Wiring = ClusterWiring & { transport: Transport; variables: Record<string, string> };

export interface ProcessOptions {
  data: string;
  runFolder: string;
  /** Port of the API process's debugger. */
  inspect: number | undefined;
  /** For `run.json`, by which commands find the server. */
  address: { port: number; url: string; kubeconfig: string };
  meter: ProcessMeter;
  say(line: string): void;
  onLogLines: ((lines: string) => void) | undefined;
}

export class Processes {
  readonly #wiring: Wiring;
  readonly #options: ProcessOptions;
  readonly #reaper = startReaper();
  readonly #runFile: string;
  readonly #supervisor: Supervisor;

  constructor(wiring: Wiring, options: ProcessOptions) {
    const { data, runFolder, inspect, say, onLogLines } = options;
    [this.#wiring, this.#options, this.#runFile] = [wiring, options, join(data, 'run.json')];
    const specs = writeConfigs(wiring, runFolder, inspect).map((spec) => ({ ...spec, onLines: onLogLines }));
    this.#supervisor = new Supervisor(specs, say, (pids) => this.#started(pids));
  }

  start(): void {
    this.#supervisor.start();
  }

  /** Changes what a process reads when it is started again. A running one has to be told. */
  reconfigure({ config, variables }: Partial<Pick<Wiring, 'config' | 'variables'>>): void {
    this.#wiring.config = config ?? this.#wiring.config;
    Object.assign(this.#wiring.variables, variables);
    writeConfigs(this.#wiring, this.#options.runFolder, this.#options.inspect);
  }

  async stop(): Promise<void> {
    await this.#supervisor.stop();
    this.#reaper.watch([]);
    this.#reaper.end();
    rmSync(this.#runFile, { force: true });
  }

  #started(pids: ReadonlyMap<string, number>): void {
    const {
      address: { port, url, kubeconfig: file },
      meter,
      runFolder,
    } = this.#options;
    this.#reaper.watch([...pids.values()]);
    meter.children = [...pids.values()];
    const running = {
      launcher: process.pid,
      port,
      url,
      sockets: runFolder,
      kubeconfig: file,
      processes: Object.fromEntries(pids),
    };
    writePrivately(this.#runFile, `${JSON.stringify(running, null, 2)}\n`);
  }
}

/** Returns the processes to run. */
function writeConfigs(wiring: Wiring, runFolder: string, inspect: number | undefined): ProcessSpec[] {
  const binary = createRequire(import.meta.url)('workerd').default as string;
  return wiring.plans.map((plan) => {
    const bundle = plan.api ? 'worker.js' : 'replica.js';
    for (const name of wiring.isolatesClusters ? [bundle, CLUSTER_SCRIPT] : [bundle])
      if (!existsSync(join(runFolder, name))) copyFileSync(join(buildFolder, name), join(runFolder, name));
    const file = join(runFolder, `${plan.role}.capnp`);
    writePrivately(file, workerdConfig(plan, wiring, bundle));
    const client = new WorkerClient(wiring.transport.endpoint(plan.role), wiring.cfBlobHeader);
    return {
      role: plan.role,
      binary,
      args: [
        'serve',
        file,
        // workerd offers the Worker Loader binding only with this flag.
        ...(plan.api && wiring.isolatesClusters ? ['--experimental'] : []),
        ...(plan.api && inspect ? ['--inspector-addr', `127.0.0.1:${inspect}`] : []),
      ],
      listeners: listenersOf(plan),
      transport: wiring.transport,
      logFile: join(runFolder, `${plan.role}.log`),
      marker: plan.api ? wiring.variables.GUNWALE_MARKER : undefined,
      // A debugger may pause it.
      probe: plan.api && inspect ? undefined : () => client.responds(),
    };
  });
}
