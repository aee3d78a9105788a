/** The tables as the checkout stores them: NAME.json for the oldest release, and NAME.changes.json for the others. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES, type Release } from '../../src/machinery/api/releases.ts';
import { releaseTable } from '../../src/machinery/api/table-changes.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { changesBetween } from './changes.ts';
import { formatChanges } from './format.ts';
import { OUTPUTS, type Output } from './outputs.ts';

const pathOf = (name: Output): string => join(OUTPUTS[name], name);
const changesPathOf = (name: Output): string => pathOf(name).replace(/json$/, 'changes.json');
const read = (path: string): unknown =>
  existsSync(join(CHECKOUT, path)) ? JSON.parse(readFileSync(join(CHECKOUT, path), 'utf8')) : {};

export const committedTable = (name: Output): ((release: Release) => unknown) =>
  releaseTable(read(pathOf(name)), read(changesPathOf(name)));

/** The files, by path in the checkout, that give one release this table and leave the other releases as they are. */
export function filesWith(name: Output, release: Release, text: string): [path: string, text: string][] {
  const committed = committedTable(name);
  const tables = RELEASES.map((one) => (one === release ? JSON.parse(text) : committed(one)));
  const changes = RELEASES.slice(1).map((one, index) => [one, changesBetween(tables[index], tables[index + 1])]);
  const files: [string, string][] = [[changesPathOf(name), formatChanges(Object.fromEntries(changes))]];
  return release === RELEASES[0] ? [[pathOf(name), text], ...files] : files;
}
