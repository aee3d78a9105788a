/** The one way for a test to change the project's files. It takes only names that `check-edits.ts` checks. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CHECKOUT } from '../../runner/execute.ts';
import { isDataFolder } from '../../support/data-folders.ts';
import { CATALOG } from './catalog.ts';
import { applyEdits, editsOfPatch } from './edit.ts';

/** An entry of the catalog, or the path of a patch. */
export type EditName = keyof typeof CATALOG | `test/${string}.patch`;

/** What it takes to build and start the product. */
const PARTS = [
  'durable-objects',
  'src',
  'migrations',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'wrangler.toml',
];

/** The new text of each file that changes. Throws unless every edit matches exactly once. */
export function editedFiles(name: EditName, root: string = CHECKOUT, argument?: string): Map<string, string> {
  const edits = name.endsWith('.patch')
    ? editsOfPatch(readFileSync(join(root, name), 'utf8'))
    : CATALOG[name as keyof typeof CATALOG](argument);
  return applyEdits(root, edits);
}

/** For edits of one file. */
export function editedText(name: EditName, argument?: string): string {
  const [text, ...others] = editedFiles(name, CHECKOUT, argument).values();
  if (others.length > 0) throw new Error(`${name} edits more than one file.`);
  return text!;
}

/** A temporary copy of the product and of `moreParts`. The caller removes it. */
export function copiedCheckout(moreParts: readonly string[] = []): string {
  const copy = mkdtempSync(join(tmpdir(), 'gunwale-edited-'));
  const options = { recursive: true, preserveTimestamps: true, filter: (path: string) => !isDataFolder(path) };
  for (const part of [...PARTS, ...moreParts]) cpSync(join(CHECKOUT, part), join(copy, part), options);
  symlinkSync(join(CHECKOUT, 'node_modules'), join(copy, 'node_modules'));
  return copy;
}

/** As {@link copiedCheckout}, with the edits made. */
export function editedCheckout(name: EditName, moreParts: readonly string[] = []): string {
  const files = editedFiles(name);
  const copy = copiedCheckout(moreParts);
  for (const [file, text] of files) writeFileSync(join(copy, file), text);
  return copy;
}

/** The names of the patches in a folder of the checkout, without the extension. */
export function patchesIn(folder: string, root: string = CHECKOUT): string[] {
  const files = readdirSync(join(root, folder)).filter((file) => file.endsWith('.patch'));
  return files.map((file) => file.slice(0, -'.patch'.length)).sort();
}
