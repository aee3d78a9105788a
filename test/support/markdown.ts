/** Reads the Markdown of the manual, as far as tests need it. */
import { readFileSync } from 'node:fs';
import { projectFile } from '../../src/local/project.ts';

export interface CodeBlock {
  language: string;
  text: string;
}

const FENCED = /^ *```(\w*)\n(.*?)^ *```$/gms;

export const readPage = (path: string): string => readFileSync(projectFile(path), 'utf8');

export function codeBlocksOf(markdown: string): CodeBlock[] {
  return [...markdown.matchAll(FENCED)].map(([, language, text]) => ({ language: language!, text: text! }));
}
