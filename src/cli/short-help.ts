/** Where the whole help would not fit on a screen, `--help` shows the everyday part, and `--help-all` the rest. */

import { type Command, Help } from 'commander';
import { flagTable } from '../local/flags/table.ts';
import { EVERYDAY, type Page } from './everyday.ts';
import { pathOf } from './suggestions.ts';

const WIDTH = 80;

const wrap = (text: string, indent = 0): string =>
  new Help().boxWrap(text, WIDTH - indent).replaceAll('\n', `\n${' '.repeat(indent)}`);

/** A subcommand, or a flag with its placeholder. */
function termOf(command: Command, name: string): string {
  if (command.commands.some((child) => child.name() === name)) return name;
  const option = command.options.find(({ long }) => long === name);
  if (option) return option.flags;
  const { bare, placeholder } = flagTable.get(name.slice(2))!.type;
  return bare ? name : `${name} ${placeholder}`;
}

function shortHelp(command: Command, { usage, about, sections }: Page): string {
  const names = Object.values(sections).flatMap(Object.keys);
  const commands = command
    .createHelp()
    .visibleCommands(command)
    .map((child) => child.name());
  const others = commands.filter((name) => !names.includes(name));
  const column = Math.max(...names.map((name) => termOf(command, name).length)) + 4;
  const section = ([title, texts]: [string, Record<string, string>]): string[] => {
    const rows = Object.entries(texts)
      // The standalone client hides the commands that it lacks.
      .filter(([name]) => name.startsWith('--') || commands.includes(name))
      .map(([name, text]) => `  ${termOf(command, name)}`.padEnd(column) + wrap(text, column));
    return rows.length > 0 ? [[`${title}:`, ...rows].join('\n')] : [];
  };
  const parts = [
    `Usage: ${usage ?? `${pathOf(command)} ${command.usage()}`}`,
    about ?? wrap(command.description()),
    ...Object.entries(sections).flatMap(section),
    ...(others.length > 0 ? [`Other commands:\n  ${wrap(others.join(', '), 2)}`] : []),
    `"${pathOf(command)} --help-all" describes all ${others.length > 0 ? 'commands' : 'flags'}.`,
  ];
  return `${parts.join('\n\n')}\n`;
}

/** For a whole tree of commands, once it is complete. */
export function shortenHelp(command: Command): void {
  for (const child of command.createHelp().visibleCommands(command)) shortenHelp(child);
  const page = EVERYDAY[pathOf(command)];
  if (page === undefined) return;
  const whole = command.helpInformation.bind(command);
  command.helpInformation = () => shortHelp(command, page);
  command.optionsGroup('Options:').option('--help-all', 'display all of the help');
  command.on('option:help-all', () => {
    command.helpInformation = whole;
    command.help();
  });
}
