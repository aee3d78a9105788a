/** The GitHub Actions workflows of docs/previews.md, in this checkout or in `root`. */
import { parse } from 'yaml';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import type { Step } from './simulated-runner.ts';

/** How the manual refers to action.yml. */
export const ACTION = 'my-org/gunwale@main';

export function codeBlocks(language: string, root?: string): string[] {
  const blocks = codeBlocksOf(readPage('docs/previews.md', root));
  return blocks.filter((block) => block.language === language).map(({ text }) => text);
}

export const workflowTexts = (root?: string): string[] =>
  codeBlocks('yaml', root).filter((text) => /^jobs:/m.test(text));

/** The steps of a workflow's job, except the checkout. */
export function stepsOf(workflow: string, root?: string): Step[] {
  const workflows = workflowTexts(root).map(
    (text) => parse(text) as { name: string; jobs: Record<string, { steps: Step[] }> },
  );
  const [job] = Object.values(workflows.find(({ name }) => name === workflow)!.jobs);
  return job!.steps.filter(({ uses }) => !uses?.startsWith('actions/checkout@'));
}
