/** Generates docs/flags.md. */

import { flagsByTitle, helpOf, IGNORED_TITLE, REFUSED_TITLE } from '../../../../src/local/flags/describe.ts';
import type { Flag } from '../../../../src/local/flags/group.ts';
import { groupOf, isSetting } from '../../../../src/local/flags/table.ts';
import { PATCH_VERSIONS } from '../../../../src/machinery/api/releases.ts';

type Entry = [name: string, flag: Flag];

const INTRODUCTION = `# Flags

<!-- Generated from src/local/flags/table.ts by: npx vitest run test/unit/local/flags/table --update -->

Names are those of kube-apiserver ${Object.values(PATCH_VERSIONS).join(' and ')}, which have the same flags. Feature gates, APIs and admission plugins are checked against the cluster's release. Each flag is implemented, [accepted without effect](#accepted-without-effect) or [refused](#refused). [Configuration](configuration.md#flag-syntax) describes the syntax.

"Setting" is the field in a Cluster's \`spec.settings\` or in \`GUNWALE_CONFIG\`. Flags with the same setting are stored together. \`deploy\`, \`cluster create\` and \`cluster update\` refuse the flags marked "local".`;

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

function implemented(flags: Entry[]): string {
  const rows = flags.map(([name, flag]) =>
    row(code(`--${name} ${flag.type.placeholder}`), flag.help, code(flag.default ?? ''), fieldsOf(name)),
  );
  return table(['Flag', 'Meaning', 'Default', 'Setting'], rows);
}

function byReason(flags: Entry[]): string {
  const rows = [...Map.groupBy(flags, ([, flag]) => helpOf(flag))].map(([reason, same]) =>
    row(same.map(([name]) => code(`--${name}`)).join(', '), reason),
  );
  return table(['Flags', 'Reason'], rows);
}

export function referencePage(): string {
  const notes: Record<string, string> = {
    [IGNORED_TITLE]: 'The value is validated and the reason is printed. Files that these flags name are not opened.',
    [REFUSED_TITLE]: 'The command fails with the reason. An empty file name is accepted.',
  };
  const parts = flagsByTitle().flatMap(([title, flags]) => [
    `## ${title}`,
    notes[title] ? `${notes[title]}\n\n${byReason(flags)}` : implemented(flags),
  ]);
  return `${[INTRODUCTION, ...parts].join('\n\n')}\n`;
}
