import { readProjectFile } from '../../local/project.ts';

/** A file of docs/examples/node without its first line, which is about the example itself. */
export const exampleFile = (name: string): string =>
  readProjectFile(`docs/examples/node/${name}`)
    .replaceAll('\r\n', '\n')
    .replace(/^#.*\n/, '');
