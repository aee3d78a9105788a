/** Docker or Podman, through its command line. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { ENGINES, type EngineName } from '../../local/flags/nodes.ts';
import { OWN_SESSION } from '../../local/platform/children.ts';
import { UsageError } from '../../local/usage.ts';
import { type EngineInfo, obstacleOf, parseEngineInfo } from './engine-info.ts';

/** On every container, with the id of its host. */
export const HOST_LABEL = 'dev.gunwale.host';
/** With the machine id of its Node. */
export const MACHINE_LABEL = 'dev.gunwale.machine';
const PROBE_MS = 20_000;
const KEPT_LINES = 30;

const REMEDIES: Readonly<Record<EngineName, string>> = {
  docker: 'Start Docker, and check that "docker ps" works for this user.',
  podman: 'Check that "podman ps" works for this user; on macOS and Windows, run "podman machine start".',
};

/** The engine has failed. `lines` are the last of its output. */
export class EngineError extends UsageError {
  readonly lines: readonly string[];

  constructor(lines: readonly string[]) {
    // Docker ends its errors with a hint at --help.
    super(lines.findLast((line) => !line.includes('--help')) ?? 'it printed no cause');
    this.lines = lines;
  }
}

export const linesOf = (output: string): string[] => output.split(/\r?\n/).filter((line) => line.trim() !== '');

/** Calls `onLine` for each line of a stream, and returns a list that always holds the last ones. */
export function tailOf(input: NodeJS.ReadableStream, onLine?: (line: string) => void, tail: string[] = []): string[] {
  createInterface({ input }).on('line', (line) => {
    if (line.trim() === '') return;
    if (tail.push(line) > KEPT_LINES) tail.shift();
    onLine?.(line);
  });
  return tail;
}

interface ProgressOptions {
  onLine(line: string): void;
  signal?: AbortSignal | undefined;
  input?: Uint8Array;
  /** Added to the environment. */
  env?: NodeJS.ProcessEnv;
}

export class Engine {
  readonly name: EngineName;
  #info: Promise<EngineInfo> | undefined;

  constructor(name: EngineName) {
    this.name = name;
  }

  /** Ctrl-C does not reach it, so that this process decides when it ends. */
  spawn(args: readonly string[], signal?: AbortSignal, variables?: NodeJS.ProcessEnv): ChildProcessWithoutNullStreams {
    // A node does not work under emulation.
    const env = { ...process.env, DOCKER_DEFAULT_PLATFORM: undefined, ...variables };
    const child = spawn(this.name, args, { ...OWN_SESSION, signal, env });
    child.stdin.on('error', () => {});
    return child;
  }

  /** Resolves with the lines of its standard output. Throws EngineError. */
  async run(args: readonly string[], signal?: AbortSignal): Promise<string[]> {
    const child = this.spawn(args, signal);
    child.stdin.end();
    const [output, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
    if (code !== 0) throw new EngineError(linesOf(errors));
    return linesOf(output);
  }

  /** For a command that takes long. Throws EngineError. */
  async runWithProgress(args: readonly string[], { onLine, signal, input, env }: ProgressOptions): Promise<void> {
    const child = this.spawn(args, signal, env);
    child.stdin.end(input);
    const tail = tailOf(child.stderr, onLine, tailOf(child.stdout, onLine));
    const [code] = await once(child, 'close');
    if (code !== 0) throw new EngineError(tail);
  }

  /** Asks once. An engine that does not answer is tried as it is. */
  info(): Promise<EngineInfo> {
    this.#info ??= this.run(['info', '--format={{json .}}'], AbortSignal.timeout(PROBE_MS)).then(
      (lines) => parseEngineInfo(lines.join('\n')),
      () => parseEngineInfo(''),
    );
    return this.#info;
  }
}

/** Why an engine cannot be used; undefined if it can. */
async function probe(engine: Engine): Promise<string | 'missing' | undefined> {
  try {
    await engine.run(['ps', '--quiet', `--filter=label=${HOST_LABEL}`], AbortSignal.timeout(PROBE_MS));
    return undefined;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return 'missing';
    const cause = code === 'ABORT_ERR' ? `no response within ${PROBE_MS / 1000} s` : message.replace(/\.$/, '');
    return `${engine.name} is installed, but does not work: ${cause}${cause.endsWith('?') ? '' : '.'} ${REMEDIES[engine.name]}`;
  }
}

async function probeForNodes(engine: Engine): Promise<string | 'missing' | undefined> {
  const [problem, info] = await Promise.all([probe(engine), engine.info()]);
  const obstacle = obstacleOf(info);
  return problem ?? (obstacle && `${engine.name} ${obstacle}`);
}

/** As {@link findEngine}, for an engine that is to run nodes. */
export const findNodeEngine = (chosen?: EngineName): Promise<Engine> => findEngine(chosen, probeForNodes);

/** The chosen engine, or else the first that works. Throws UsageError. */
export async function findEngine(chosen?: EngineName, check: typeof probe = probe): Promise<Engine> {
  const problems: string[] = [];
  for (const name of chosen === undefined ? ENGINES : [chosen]) {
    const engine = new Engine(name);
    const problem = await check(engine);
    if (problem === undefined) return engine;
    if (problem !== 'missing') problems.push(problem);
  }
  const missing = chosen === undefined ? 'neither docker nor podman is' : `${chosen} is not`;
  throw new UsageError(
    problems.join(' ') ||
      `Nodes need a container engine, and ${missing} on PATH. Install it, or use --simulated-nodes, which needs none.`,
  );
}
