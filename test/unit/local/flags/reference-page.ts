/** Generates docs/flags.md. */

import { flagsByTitle, helpOf, IGNORED_TITLE, REFUSED_TITLE } from '../../../../src/local/flags/describe.ts';
import type { Flag } from '../../../../src/local/flags/group.ts';
import { groupOf, isSetting } from '../../../../src/local/flags/table.ts';
import { PATCH_VERSIONS } from '../../../../src/machinery/api/releases.ts';

type Entry = [name: string, flag: Flag];

const INTRODUCTION = `# Flags

<!-- Generated from src/local/flags/table.ts by: npx vitest run test/unit/local/flags/table --update -->

Names are those of kube-apiserver ${Object.values(PATCH_VERSIONS).join(' and ')}. Each flag is implemented, [accepted without effect](#accepted-without-effect) or [refused](#refused).

A [setting](configuration.md#settings) is a field in a Cluster's \`spec.settings\` or in \`GUNWALE_CONFIG\`. \`deploy\`, \`cluster create\` and \`cluster update\` refuse the flags marked "local".`;

const code = (text: string): string => text && `\`${text}\``;
const row = (...cells: string[]): string => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
const table = (head: string[], rows: string[]): string =>
  [row(...head), row(...head.map(() => '---')), ...rows].join('\n');

function fieldsOf(name: string): string {
  if (!isSetting(name)) return 'local';
  return Object.keys(groupOf(name)!.settings!({ given: {}, values: {} }))
    .map(code)
    .join(', ');
}

/** Flags that share a setting get a table of their own, which names it once, if there are this many. */
const OWN_TABLE_FROM = 5;

function flagRows(flags: Entry[], withSetting: boolean): string {
  const columns: [head: string, cell: (entry: Entry) => string][] = [
    ['Flag', ([name, flag]) => code(`--${name} ${flag.type.placeholder}`)],
    ['Meaning', ([, flag]) => flag.help],
    ['Default', ([, flag]) => code(flag.default ?? '')],
    ['Setting', ([name]) => (withSetting ? fieldsOf(name) : '')],
  ];
  const used = columns.filter(([, cell]) => flags.some(cell));
  return table(
    used.map(([head]) => head),
    flags.map((entry) => row(...used.map(([, cell]) => cell(entry)))),
  );
}

function implemented(flags: Entry[]): string {
  const bySetting = Map.groupBy(flags, ([name]) => fieldsOf(name));
  const tables = Map.groupBy(flags, ([name]) => {
    const fields = fieldsOf(name);
    return bySetting.get(fields)!.length >= OWN_TABLE_FROM ? fields : '';
  });
  return [...tables]
    .map(([fields, group]) => {
      if (fields === '') return flagRows(group, true);
      return `${fields === 'local' ? 'These are marked "local"' : `These set ${fields}`}:\n\n${flagRows(group, false)}`;
    })
    .join('\n\n');
}

function byReason(flags: Entry[]): string {
  const rows = [...Map.groupBy(flags, ([, flag]) => helpOf(flag))].map(([reason, same]) =>
    row(same.map(([name]) => code(`--${name}`)).join(', '), reason),
  );
  return table(['Flags', 'Reason'], rows);
}

export function referencePage(): string {
  const notes: Record<string, string> = {
    [IGNORED_TITLE]: 'Values are validated, but files are not opened.',
    [REFUSED_TITLE]: 'An empty file name is accepted.',
  };
  const parts = flagsByTitle().flatMap(([title, flags]) => [
    `## ${title}`,
    notes[title] ? `${notes[title]}\n\n${byReason(flags)}` : implemented(flags),
  ]);
  return `${[INTRODUCTION, ...parts].join('\n\n')}\n`;
}
