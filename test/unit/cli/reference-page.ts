/** Generates docs/commands.md. Each option is described once, however many commands take it. */

import { type Command, Help, type Option } from 'commander';
import { RUN_ABOUT, RUN_USAGE } from '../../../src/cli/everyday.ts';
import { createProgram } from '../../../src/cli/program.ts';
import { flagTable, isSetting } from '../../../src/local/flags/table.ts';

const INTRODUCTION = `# Commands

<!-- Generated from src/cli/program.ts by: npx vitest run test/unit/cli/commands --update -->

Every command takes \`--help\`. Where that shows only the everyday part, \`--help-all\` shows the rest. \`gunwale --version\` prints the version. Defaults are in parentheses.`;

const SERVER_COMMANDS = ['gunwale start', 'gunwale run', 'gunwale dev'];
const SETTINGS_COMMANDS = ['gunwale deploy', 'gunwale cluster create', 'gunwale cluster update'];
/** Commands that are described by how their options differ from another's. */
const BASES = new Map([['gunwale cluster update', 'gunwale cluster create']]);
/** An option is common if this many commands describe it alike. */
const COMMON_FROM = 4;

const help = new Help();

const code = (text: string): string => `\`${text}\``;
const prose = (text: string): string => text.replace(/[*<]/g, '\\$&');
const row = (...cells: string[]): string => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
const table = (head: string, rows: string[]): string =>
  rows.length === 0 ? '' : [row(head, 'Meaning'), row('---', '---'), ...rows].join('\n');

const nameOf = (command: Command): string =>
  command.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
const childrenOf = (command: Command): Command[] =>
  help.visibleCommands(command).filter((child) => command.commands.includes(child));
const descendantsOf = (command: Command): Command[] =>
  childrenOf(command).flatMap((child) => [child, ...descendantsOf(child)]);

/** The name with the arguments. Commands with a help text of their own show their arguments there. */
function titleOf(command: Command): string {
  if (command.configureHelp().formatHelp) return nameOf(command);
  const placeholders = command.registeredArguments.map((argument) =>
    argument.required
      ? argument.name().toUpperCase() + (argument.variadic ? '...' : '')
      : `[${argument.name().toUpperCase()}]`,
  );
  return [nameOf(command), ...placeholders].join(' ');
}

function linkTo(command: Command, text: string): string {
  const anchor = titleOf(command)
    .toLowerCase()
    .replace(/[[\].]/g, '')
    .replaceAll(' ', '-');
  return `[${code(text)}](#${anchor})`;
}

/** Without the cluster settings, which docs/flags.md lists. */
function optionsOf(command: Command): Option[] {
  const isClusterSetting = (option: Option): boolean =>
    !option.negate && flagTable.has(option.name()) && isSetting(option.name());
  return command.options.filter(
    (option) =>
      option.long !== '--help-all' && !(SETTINGS_COMMANDS.includes(nameOf(command)) && isClusterSetting(option)),
  );
}

const rowOf = (option: Option): string => row(code(option.flags), prose(help.optionDescription(option)));
const namesOf = (options: Option[]): string => options.map((option) => code(option.long!)).join(', ');

function without(options: Option[], others: Option[]): Option[] {
  const rows = new Set(others.map(rowOf));
  return options.filter((option) => !rows.has(rowOf(option)));
}

function commonOptions(commands: Command[]): Option[] {
  const alike = [...Map.groupBy(commands.flatMap(optionsOf), rowOf).values()];
  const common = alike.filter((same) => same.length >= COMMON_FROM).map((same) => same[0]!);
  // Sections refer to a common option by its name, so only the first of each name can be one.
  return [...Map.groupBy(common, (option) => option.long).values()].map((same) => same[0]!);
}

/** What `--help` prints besides commander's lists. That of `start` is docs/flags.md. */
function helpText(command: Command): string {
  if (command.name() === 'start') return '';
  if (command.name() === 'run') return `\`\`\`text\n${RUN_USAGE}\n\n${RUN_ABOUT}\n\`\`\``;
  let printed = '';
  command.configureOutput({ writeOut: (text) => (printed += text), getOutHasColors: () => false }).outputHelp();
  const own = command.configureHelp().formatHelp ? printed : printed.replace(command.helpInformation(), '');
  const text = own.replace(/^usage: /, '').trim();
  return text && `\`\`\`text\n${text}\n\`\`\``;
}

function optionTables(options: Option[]): string[] {
  return [...Map.groupBy(options, (option) => option.helpGroupHeading ?? 'Option')].map(([heading, group]) =>
    table(heading.replace(/:$/, ''), group.map(rowOf)),
  );
}

/** The common options that all of a group's commands take. */
const sharedBy = (group: Command, common: Option[]): Option[] =>
  common.filter((option) => childrenOf(group).every((child) => without([option], optionsOf(child)).length === 0));

/** The sentences that refer to options described elsewhere, and the options that remain. */
function references(command: Command, commands: Command[], common: Option[]): [sentences: string[], own: Option[]] {
  const [name, options] = [nameOf(command), optionsOf(command)];
  if (childrenOf(command).length > 0) {
    const shared = sharedBy(command, common);
    return [shared.length > 0 ? [`Common options of all its commands: ${namesOf(shared)}.`] : [], options];
  }
  const base = commands.find((other) => nameOf(other) === BASES.get(name));
  if (base) {
    const lacking = namesOf(without(optionsOf(base), options));
    const sentence = `It takes the options of ${linkTo(base, nameOf(base))} except ${lacking}, and adds these:`;
    return [[sentence], without(options, optionsOf(base))];
  }
  const own = without(options, common);
  const named = without(options, [...own, ...sharedBy(command.parent!, common)]);
  const sentences = [
    SERVER_COMMANDS.includes(name) ? 'It takes the [flags of the server](flags.md).' : '',
    SETTINGS_COMMANDS.includes(name) ? 'It takes the [flags](flags.md) that are not marked "local".' : '',
    named.length > 0 ? `Common options: ${namesOf(named)}.` : '',
  ];
  return [sentences.filter(Boolean), own];
}

function section(command: Command, commands: Command[], common: Option[]): string[] {
  const [sentences, own] = references(command, commands, common);
  const summary = `${prose(command.description()).replace(/^./, (first) => first.toUpperCase())}.`;
  const argumentRows = help
    .visibleArguments(command)
    .map((argument) => row(code(argument.name().toUpperCase()), prose(help.argumentDescription(argument))));
  return [
    `${command.parent!.parent ? '###' : '##'} ${titleOf(command)}`,
    [summary, ...sentences].join(' '),
    helpText(command),
    table('Argument', argumentRows),
    ...optionTables(own),
  ];
}

export function referencePage(): string {
  const program = createProgram();
  const commands = descendantsOf(program);
  const common = commonOptions(commands);
  const parts = [
    INTRODUCTION,
    childrenOf(program)
      .map((command) => linkTo(command, command.name()))
      .join(', '),
    '## Common options',
    'Each command or group of commands names those that it takes.',
    table('Option', common.map(rowOf)),
    ...commands.flatMap((command) => section(command, commands, common)),
  ];
  return `${parts.filter(Boolean).join('\n\n')}\n`;
}
