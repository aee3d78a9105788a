/** Data goes to stdout, progress to stderr. */
import { Option } from 'commander';
import { oneLine } from '../../local/terminal.ts';
import { stringifyYaml } from '../../machinery/codec/yaml/print.ts';
import { trim } from '../../util/go-strings.ts';

export type OutputFormat = 'json' | 'yaml';

export interface OutputFlags {
  output?: OutputFormat;
}

export const outputOption = (): Option =>
  new Option('-o, --output <format>', 'output format').choices(['json', 'yaml'] satisfies OutputFormat[]);

/** Prints one line, with the blank lines around it. */
export function say(line: string): void {
  const text = trim(line, '\n');
  process.stderr.write(`${line.replace(text, oneLine)}\n`);
}

/** A reader such as `head` may close the pipe early. */
export function ignoreClosedPipe(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
}

export const withoutFraction = (time: string): string => time.replace(/\.\d+Z$/, 'Z');

/** As in kubectl, the YAML is made from the JSON, so both hold the same data. */
export function printAs(format: OutputFormat, value: unknown): void {
  const json = JSON.stringify(value, null, 2);
  process.stdout.write(format === 'json' ? `${json}\n` : stringifyYaml(JSON.parse(json)));
}

/** Aligns the columns. Control characters become spaces, since cells hold other users' text. */
export function printTable(rows: string[][]): void {
  const widths: number[] = [];
  for (const row of rows) for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, cell.length);
  const lines = rows.map((row) => row.map((cell, i) => cell.replace(/\p{Cc}/gu, ' ').padEnd(widths[i]!)).join('   '));
  process.stdout.write(lines.map((line) => `${line.trimEnd()}\n`).join(''));
}
