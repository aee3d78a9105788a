// Writes the API tables as modules for the Worker (`#tables/*` in package.json). wrangler would inline them as object
// literals, which every isolate would parse at start-up; a string is skipped until its module is evaluated.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

/** @param {string} path A JSON file. */
export function jsonModule(path) {
  const text = JSON.stringify(JSON.parse(readFileSync(path, 'utf8')));
  return `export default JSON.parse(${JSON.stringify(text)});\n`;
}

/** @param {string} root The project folder. */
export function writeTables(root) {
  const [sources, outputs] = [join(root, 'src/machinery/api/tables'), join(root, 'build/tables')];
  mkdirSync(outputs, { recursive: true });
  for (const name of readdirSync(sources).filter((file) => file.endsWith('.json'))) {
    const [source, output] = [join(sources, name), join(outputs, `${basename(name, '.json')}.js`)];
    if (existsSync(output) && statSync(output).mtimeMs > statSync(source).mtimeMs) continue;
    const temporary = `${output}.${process.pid}`;
    writeFileSync(temporary, jsonModule(source));
    renameSync(temporary, output);
  }
}
