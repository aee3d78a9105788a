/** Reads the Markdown of the manual, as far as tests need it. */
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { projectFolder } from '../../src/local/project.ts';

export interface CodeBlock {
  language: string;
  text: string;
}

const FENCED = /^ *```(\w*)\n(.*?)^ *```$/gms;

export const readPage = (path: string, root: string = projectFolder): string => readFileSync(join(root, path), 'utf8');

export function codeBlocksOf(markdown: string): CodeBlock[] {
  return [...markdown.matchAll(FENCED)].map(([, language, text]) => ({ language: language!, text: text! }));
}

const withoutCodeBlocks = (markdown: string): string => markdown.replace(FENCED, '');

/** The anchors that GitHub gives to the headings. */
function anchorsOf(markdown: string): string[] {
  const headings = [...withoutCodeBlocks(markdown).matchAll(/^#+ (.*)$/gm)].map((match) => match[1]!.toLowerCase());
  const slugs = headings.map((text) => text.replace(/\]\(.*?\)|[^\p{L}\p{N}_ -]/gu, '').replaceAll(' ', '-'));
  return slugs.map((slug, index) => {
    const earlier = slugs.slice(0, index).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

/** Whether `target`, a path with an optional anchor, is one of `files` or a folder of one. */
export function resolves(target: string, files: readonly string[]): boolean {
  const [path = '', anchor] = target.split('#');
  if (!files.includes(path)) return files.some((file) => file.startsWith(path.replace(/\/?$/, '/')));
  return anchor === undefined || anchorsOf(readPage(path)).includes(anchor);
}

/** The relative links of the Markdown pages among `files` that lead to none of them. */
export function brokenLinks(files: readonly string[]): string[] {
  return files
    .filter((file) => file.endsWith('.md'))
    .flatMap((page) => {
      const prose = withoutCodeBlocks(readPage(page)).replace(/`[^`\n]*`/g, '');
      return [...prose.matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)]
        .map((match) => match[1]!)
        .filter((link) => !resolves(link.startsWith('#') ? page + link : posix.join(page, '..', link), files))
        .map((link) => `${page}: ${link}`);
    });
}
