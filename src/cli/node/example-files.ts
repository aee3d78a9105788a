import { readFileSync } from 'node:fs';
import { projectFile } from '../../local/project.ts';

/** A file of docs/examples/node without its first line, which is about the example itself. */
export const exampleFile = (name: string): string =>
  readFileSync(projectFile('docs/examples/node', name), 'utf8').replace(/^#.*\n/, '');
