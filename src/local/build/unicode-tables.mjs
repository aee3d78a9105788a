// Leaves re2js's large tables of Unicode classes out of the console, because a browser has the same data.
import { readFileSync } from 'node:fs';

/** Each table is one line. The small ones stay, because an older browser may not know a new script. */
const MAX_KEPT_LINE = 180;

/** Runs in the page, once for each class that a pattern names. Gives the first and the last code point of each range. */
function rangesOf(pattern) {
  const bounds = [];
  for (let point = 0; point <= 0x110000; point++) {
    const isOpen = bounds.length % 2 === 1;
    if ((point < 0x110000 && pattern.test(String.fromCodePoint(point))) !== isOpen)
      bounds.push(isOpen ? point - 1 : point);
  }
  return bounds;
}

/** The tables that follow these two, for folding case, have no counterpart in a browser. */
function withoutTables(source) {
  const [categories, scripts, rest] = ['CATEGORIES', 'SCRIPTS', 'FOLD_CATEGORIES'].map((name) => {
    const start = source.indexOf(`static ${name} = `);
    if (start < 0) throw new Error(`re2js no longer has the table ${name}.`);
    return start;
  });
  const computed = (start, end, property) =>
    source
      .slice(start, end)
      .split('\n')
      .map((line) => {
        const name = line.split(':')[0].trim();
        const table = `${name}: () => new UnicodeRangeTable(rangesOf(/\\p{${property}${name}}/u), true),`;
        return line.length > MAX_KEPT_LINE ? table : line;
      })
      .join('\n');
  const tables = computed(categories, scripts, '') + computed(scripts, rest, 'Script=');
  return `${source.slice(0, categories)}${tables}${source.slice(rest)}\n${rangesOf}`;
}

export const browserUnicode = {
  name: 'browser-unicode',
  setup(build) {
    build.onLoad({ filter: /re2js[\\/]build[\\/]index\.js$/ }, ({ path }) => ({
      contents: withoutTables(readFileSync(path, 'utf8')),
    }));
  },
};
