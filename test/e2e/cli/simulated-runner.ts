/** As much of GitHub's runner as action.yml and the documented workflows need. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { projectFolder } from '../../../src/local/project.ts';
import { SHIPPED_NODE } from '../../support/shipped-node/node.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch } from './run.ts';

type Variables = Record<string, string>;

export interface Step {
  if?: string;
  env?: Variables;
  run?: string;
  uses?: string;
  with?: Variables;
}

interface Metadata {
  inputs: Record<string, { default?: string }>;
  outputs: Record<string, unknown>;
  runs: { using: string; main: string; post: string };
}

export interface JobOptions {
  workspace: string;
  env?: NodeJS.ProcessEnv;
  event?: object;
  /** Values by expression, for `${{ }}` and `if`. */
  expressions?: Readonly<Record<string, string | boolean>>;
  /** The folder that `uses` stands for. */
  action?: string;
}

export interface StepResult {
  code: number | null;
  /** The lines that are not workflow commands. */
  log: string;
  /** The workflow commands that took effect, as `NAME: DATA`. */
  commands: string[];
  outputs: Variables;
}

/** Reads `NAME=VALUE` and `NAME<<DELIMITER` entries. */
function entriesOf(text: string): Variables {
  const entries: Variables = {};
  const lines = text.split('\n');
  while (lines.length > 0) {
    const line = lines.shift()!;
    if (line === '') continue;
    const [, name, operator, rest] = /^([\w-]+)(=|<<)(.*)$/.exec(line) ?? [];
    if (name === undefined || (operator === '<<' && !lines.includes(rest!))) throw new Error(`Bad entry: ${line}`);
    const value = operator === '=' ? [rest] : lines.splice(0, lines.indexOf(rest!) + 1).slice(0, -1);
    entries[name] = value.join('\n');
  }
  return entries;
}

/** The runner also accepts the older form `##[NAME]`, anywhere in a line. */
function interpret(output: string): Pick<StepResult, 'log' | 'commands'> {
  const result = { log: '', commands: [] as string[] };
  let resume: string | undefined;
  for (const line of output.split(/[\r\n]/).filter(Boolean)) {
    const older = line.includes('##[') ? line.slice(line.indexOf('##[') + 3).split(']') : [];
    const [name, ...rest] = line.trimStart().startsWith('::') ? line.split('::').slice(1) : older;
    const data = rest.join('::').replace(/%(0A|0D|25)/g, decodeURIComponent);
    if (name === undefined || (resume !== undefined && name !== resume)) result.log += `${line}\n`;
    else if (name === resume) resume = undefined;
    else if (name === 'stop-commands') resume = data;
    else result.commands.push(`${name}: ${data}`);
  }
  return result;
}

export class Job {
  /** RUNNER_TEMP. The runner's own files are elsewhere, so that it shows what the steps left. */
  readonly temp: string = temporaryFolder();
  readonly home: string = temporaryFolder();
  readonly results: StepResult[] = [];
  /** What the steps wrote to GITHUB_ENV. */
  readonly exported: Variables = {};
  summary = '';
  readonly #options: JobOptions;
  readonly #paths: string[] = [];
  readonly #posts: (() => Promise<StepResult>)[] = [];

  constructor(options: JobOptions) {
    this.#options = options;
    onTestFinished(async () => void (await this.finish()));
  }

  /** Throws if a step fails. Returns the log. */
  async run(...steps: Step[]): Promise<string> {
    let log = '';
    for (const step of steps) {
      if (step.if !== undefined && !this.#evaluate(step.if)) continue;
      const result = await this.step(step);
      if (result.code !== 0) throw new Error(`A step failed:\n${result.log}${result.commands.join('\n')}`);
      log += result.log;
    }
    return log;
  }

  /** Like GitHub, it pastes expressions into scripts unquoted. */
  async step(step: Step): Promise<StepResult> {
    const env = this.#expandAll(step.env);
    if (step.run !== undefined) return (await this.#execute(['bash', '-ec', this.#expand(step.run)], env)).result;

    const { action = projectFolder } = this.#options;
    const { inputs, outputs, runs } = parse(readFileSync(join(action, 'action.yml'), 'utf8')) as Metadata;
    const version = execFileSync(SHIPPED_NODE, ['--print', 'process.versions.node'], { encoding: 'utf8' });
    if (runs.using !== `node${Number.parseInt(version, 10)}`) throw new Error(`No ${runs.using}.`);
    const given = this.#expandAll(step.with);
    for (const [name, input] of Object.entries(inputs))
      env[`INPUT_${name.toUpperCase()}`] = given[name] ?? input.default ?? '';
    const { result, state } = await this.#execute([SHIPPED_NODE, join(action, runs.main)], env);
    for (const [name, value] of Object.entries(state)) env[`STATE_${name}`] = value;
    this.#posts.push(async () => (await this.#execute([SHIPPED_NODE, join(action, runs.post)], env)).result);
    const undeclared = [
      ...Object.keys(given).filter((name) => !(name in inputs)),
      ...Object.keys(result.outputs).filter((name) => !(name in outputs)),
    ];
    if (undeclared.length > 0) throw new Error(`action.yml does not declare ${undeclared.join(', ')}.`);
    return result;
  }

  /** Runs the post steps, last first. Returns their failures and annotations. */
  async finish(): Promise<string[]> {
    const problems: string[] = [];
    while (this.#posts.length > 0) {
      const { code, commands, log } = await this.#posts.pop()!();
      problems.push(...commands, ...(code === 0 ? [] : [`exit code ${code}: ${log}`]));
    }
    return problems;
  }

  async #execute(command: string[], own: Variables): Promise<{ result: StepResult; state: Variables }> {
    const { workspace, env = {}, event = {} } = this.#options;
    const names = ['GITHUB_ENV', 'GITHUB_OUTPUT', 'GITHUB_PATH', 'GITHUB_STATE', 'GITHUB_STEP_SUMMARY'];
    const files = temporaryFolder({
      ...Object.fromEntries(names.map((name) => [name, ''])),
      event: JSON.stringify(event),
    });
    const read = (name: string): string => readFileSync(join(files, name), 'utf8');
    const { code, stdout, stderr } = await launch(command, workspace, {
      HOME: this.home,
      ...env,
      ...this.exported,
      ...own,
      ...Object.fromEntries(names.map((name) => [name, join(files, name)])),
      PATH: [...this.#paths, env.PATH ?? process.env.PATH].join(delimiter),
      GITHUB_ACTIONS: 'true',
      GITHUB_EVENT_PATH: join(files, 'event'),
      GITHUB_REPOSITORY_ID: '7',
      GITHUB_RUN_ID: '1001',
      RUNNER_TEMP: this.temp,
    }).ended;
    Object.assign(this.exported, entriesOf(read('GITHUB_ENV')));
    this.#paths.unshift(...read('GITHUB_PATH').split('\n').filter(Boolean).reverse());
    const result = { code, ...interpret(`${stdout}\n${stderr}`), outputs: entriesOf(read('GITHUB_OUTPUT')) };
    this.results.push(result);
    this.summary += read('GITHUB_STEP_SUMMARY');
    return { result, state: entriesOf(read('GITHUB_STATE')) };
  }

  #evaluate(expression: string): string | boolean {
    const value = this.#options.expressions?.[expression];
    if (value === undefined) throw new Error(`The test has no value for ${expression}.`);
    return value;
  }

  #expand(text: string): string {
    return text.replace(/\$\{\{ ([^{}]*) \}\}/g, (_, name) => String(this.#evaluate(name)));
  }

  #expandAll(variables: Variables = {}): Variables {
    return Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, this.#expand(value)]));
  }
}
