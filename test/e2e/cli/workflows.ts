/** The GitHub Actions workflows of docs/previews.md, and as much of a runner as they need. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch, outputOf } from './run.ts';

type Variables = Record<string, string>;

interface Step {
  name?: string;
  if?: string;
  env?: Variables;
  run?: string;
}

export interface Job {
  env?: Variables;
  steps: Step[];
}

export interface Runner {
  folder: string;
  env: NodeJS.ProcessEnv;
  /** Values by expression, for `${{ }}` and `if`. */
  expressions: Readonly<Record<string, string | boolean>>;
}

export const INSTALL_STEP = 'Install Gunwale';

export function codeBlocks(language: string): string[] {
  const blocks = codeBlocksOf(readPage('docs/previews.md'));
  return blocks.filter((block) => block.language === language).map(({ text }) => text);
}

/** The job of a workflow, with the steps that `wanted` accepts. */
export function jobOf(workflow: string, wanted: (step: Step) => boolean): Job {
  const workflows = codeBlocks('yaml').map((text) => parse(text) as { name: string; jobs: Record<string, Job> });
  const [job] = Object.values(workflows.find(({ name }) => name === workflow)!.jobs);
  return { ...job, steps: job!.steps.filter(wanted) };
}

/** Runs the `run` steps and returns their stdout. Like GitHub, it pastes expressions into scripts unquoted. */
export async function runJob(job: Job, { folder, env, expressions }: Runner): Promise<string> {
  const evaluate = (expression: string): string | boolean => {
    if (!(expression in expressions)) throw new Error(`The test has no value for ${expression}.`);
    return expressions[expression]!;
  };
  const expand = (text: string): string => text.replace(/\$\{\{ (.*?) \}\}/g, (_, name) => String(evaluate(name)));
  const RUNNER_TEMP = temporaryFolder({ env: '' });
  const [GITHUB_ENV, script] = [join(RUNNER_TEMP, 'env'), join(RUNNER_TEMP, 'step.sh')];
  let output = '';
  for (const step of job.steps) {
    if (step.run === undefined || (step.if !== undefined && !evaluate(step.if))) continue;
    const own = Object.entries({ ...job.env, ...step.env }).map(([name, value]) => [name, expand(value)]);
    const exported = [...readFileSync(GITHUB_ENV, 'utf8').matchAll(/^(\w+)=(.*)$/gm)].map((line) => line.slice(1));
    writeFileSync(script, expand(step.run));
    const variables = { ...env, RUNNER_TEMP, GITHUB_ENV, ...Object.fromEntries([...exported, ...own]) };
    output += await outputOf(launch(['bash', '-e', script], folder, variables));
  }
  return output;
}
