/** Reads YAML settings. What an earlier release accepted may be stored, and must stay in force. */
import { parseDocument, visit } from 'yaml';
import type { ParsedValue } from '../../machinery/codec/json/json.ts';
import { parseYaml } from '../../machinery/codec/yaml/yaml.ts';

/** More than 1 MiB of settings can have without aliases. */
const MAX_VALUES = 600_000;
/** The library takes about 200 bytes of memory per character. */
const MAX_REWRITTEN = 64 << 10;
/** Deeper text would grow by its indentation. */
const MAX_REWRITTEN_DEPTH = 64;
const TAB_INDENT = /^ *\t/m;

export function parseSettingsYaml(text: string): ParsedValue {
  try {
    return parseYaml(text, MAX_VALUES);
  } catch (error) {
    const regular = text.length <= MAX_REWRITTEN && !TAB_INDENT.test(text) ? rewritten(text) : undefined;
    if (regular === undefined) throw error;
    return parseYaml(regular, MAX_VALUES);
  }
}

/** Earlier releases parsed with this library, which takes some malformed text. Aliases are written back unexpanded. */
function rewritten(text: string): string | undefined {
  try {
    const document = parseDocument(text, {
      version: '1.1',
      schema: 'failsafe',
      uniqueKeys: false,
      prettyErrors: false,
    });
    if (document.directives.yaml.version === '1.2' || document.errors.length > 0) return undefined;
    let depth = 0;
    visit(document, (_key, _node, path) => {
      depth = Math.max(depth, path.length);
    });
    if (depth > MAX_REWRITTEN_DEPTH) return undefined;
    return document.toString({ directives: false, lineWidth: 0, verifyAliasOrder: false });
  } catch {
    return undefined;
  }
}
