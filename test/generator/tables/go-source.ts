/** Reads facts from Go source that gofmt has formatted. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function required<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new Error(`Cannot read ${what}.`);
  return value;
}

/** The arguments of the call whose parenthesis opens at `start`, and the text after the call. */
export function callAt(text: string, start: number): { args: string[]; rest: string } {
  const args: string[] = [];
  let [depth, from] = [0, start + 1];
  for (const { 0: token, index } of text.slice(start).matchAll(/"(?:[^"\\]|\\.)*"|[()[\]{},]/g)) {
    if ('([{'.includes(token)) depth++;
    else if (')]}'.includes(token)) depth--;
    if (depth > 1 || (depth === 1 && token !== ',')) continue;
    args.push(text.slice(from, start + index).trim());
    from = start + index + 1;
    if (depth === 0) return { args: args.filter((arg) => arg !== ''), rest: text.slice(from) };
  }
  throw new Error(`A call does not end: ${text.slice(start, start + 80)}`);
}

/** The text between the first `opening` and the next `closing`. */
export function between(text: string, opening: string, closing: string): string {
  const start = text.indexOf(opening);
  if (start < 0) throw new Error(`Cannot find "${opening.trim()}".`);
  return text.slice(start + opening.length, text.indexOf(closing, start + opening.length));
}

export class GoFile {
  readonly text: string;
  /** Folders by import path. */
  private readonly packages: ReadonlyMap<string, string>;

  constructor(path: string, packages: ReadonlyMap<string, string>) {
    this.text = existsSync(path) ? readFileSync(path, 'utf8') : '';
    this.packages = packages;
  }

  /** The file of that name in an imported package. */
  imported(alias: string, name: string): GoFile {
    const folder = required(this.packages.get(between(this.text, `\n\t${alias} "`, '"')), `the package ${alias}`);
    return new GoFile(join(folder, name), this.packages);
  }

  /** The value of a string constant such as `corev1.ProtocolTCP`. */
  constant(qualified: string): string {
    const [alias = '', name] = qualified.split('.');
    const types = this.imported(alias, 'types.go');
    const declarations = types.text.matchAll(/^(?:\t|const )(\w+) [ \w]*= (?:\w+\()?("[^"]*"|\w+\.\w+)/gm);
    const value = required(declarations.find((match) => match[1] === name)?.[2], qualified);
    return value.startsWith('"') ? JSON.parse(value) : types.constant(value);
  }

  /** The JSON name of a field of a struct such as `metav1.Condition`. */
  jsonName(qualified: string, field: string): string {
    const [alias = '', name] = qualified.split('.');
    const struct = between(this.imported(alias, 'types.go').text, `\ntype ${name} struct {`, '\n}');
    return required(/json:"(\w+)/.exec(between(`${struct}\n`, `\n\t${field} `, '\n'))?.[1], `${qualified}.${field}`);
  }
}
