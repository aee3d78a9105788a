/** Generates docs/commands.md. */
import { type Command, Help, type Option } from 'commander';
import { createProgram } from '../../../src/cli/program.ts';
import { flagTable, isSetting } from '../../../src/local/flags/table.ts';

const INTRODUCTION = `# Commands

<!-- Generated from src/cli/program.ts by: npx vitest run test/unit/cli/commands --update -->

Every command takes \`--help\`, and \`gunwale --version\` prints the version. Defaults are in parentheses.`;

const SERVER_COMMANDS = ['start', 'run', 'dev'];
const help = new Help();

const prose = (text: string): string => text.replace(/[*<]/g, '\\$&');
const row = (...cells: string[]): string => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
const table = (head: string, rows: string[]): string =>
  rows.length === 0 ? '' : [row(head, 'Meaning'), row('---', '---'), ...rows].join('\n');

const nameOf = (command: Command): string =>
  command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
const childrenOf = (command: Command): Command[] =>
  help.visibleCommands(command).filter((child) => command.commands.includes(child));
/** The flags of the server that a command takes. envtest has only one of them, which is listed as its own. */
const settingFlagsOf = (command: Command): Option[] =>
  command.name() === 'envtest'
    ? []
    : command.options.filter((option) => !option.negate && flagTable.has(option.name()) && isSetting(option.name()));

/** The usage, and what `--help` prints besides commander's lists. */
function synopsis(command: Command): string {
  if (command.name() === 'start') return 'gunwale start [flags]';
  let printed = '';
  command.configureOutput({ writeOut: (text) => (printed += text), getOutHasColors: () => false }).outputHelp();
  if (command.configureHelp().formatHelp) return printed.replace(/^usage: /, '').trim();
  return `${help.commandUsage(command)}\n${printed.replace(command.helpInformation(), '')}`.trim();
}

function optionTables(command: Command): string[] {
  const settings = settingFlagsOf(command);
  const own = command.options.filter((option) => !settings.includes(option));
  return [...Map.groupBy(own, (option) => option.helpGroupHeading ?? 'Option')].map(([heading, options]) =>
    table(
      heading.replace(/:$/, ''),
      options.map((option) => row(`\`${option.flags}\``, prose(help.optionDescription(option)))),
    ),
  );
}

function subcommandTable(command: Command): string {
  const link = (name: string): string => `[\`${name}\`](#${name.replaceAll(' ', '-')})`;
  return table(
    'Command',
    childrenOf(command).map((child) => row(link(nameOf(child)), prose(child.description()))),
  );
}

function section(command: Command, heading: string): string[] {
  const described = help.visibleArguments(command);
  return [
    `${heading} ${nameOf(command)}`,
    `${prose(command.description()).replace(/^./, (first) => first.toUpperCase())}.`,
    subcommandTable(command) || `\`\`\`text\n${synopsis(command)}\n\`\`\``,
    table(
      'Argument',
      described.map((argument) => row(`\`${argument.name()}\``, prose(help.argumentDescription(argument)))),
    ),
    ...optionTables(command),
    SERVER_COMMANDS.includes(command.name()) ? 'It takes the [flags of the server](flags.md).' : '',
    settingFlagsOf(command).length > 0 ? 'It also takes the [flags](flags.md) that are not marked "local".' : '',
    ...childrenOf(command).flatMap((child) => section(child, `${heading}#`)),
  ];
}

export function referencePage(): string {
  const program = createProgram();
  const sections = childrenOf(program).flatMap((command) => section(command, '##'));
  return `${[INTRODUCTION, subcommandTable(program), ...sections].filter(Boolean).join('\n\n')}\n`;
}
