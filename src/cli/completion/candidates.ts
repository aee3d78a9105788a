/** What can follow the words of a command line. */
import type { Command } from 'commander';
import { CLUSTER_NAME } from '../../apiserver/tenants/cluster-resource.ts';
import { flagTable } from '../../local/flags/table.ts';
import { listClusters } from '../cluster/show.ts';
import { systemClient } from '../shared/management.ts';
import { findTarget, type TargetFlags } from '../shared/target.ts';

export type Candidate = [word: string, description: string];

/** A shell waits for this. */
const TIMEOUT_MS = 2_000;
/** They parse the server's flags themselves. */
const SERVER_COMMANDS = ['start', 'run', 'dev'];
const CLUSTER_FLAGS = ['--cluster', '--from'];

interface Flag {
  name: string;
  description: string;
  /** Whether the next word is its value. */
  takesValue: boolean;
  choices: readonly string[];
}

const choicesIn = (placeholder: string): string[] =>
  /^[a-z0-9.]+\|[a-z0-9.|]+$/.test(placeholder) ? placeholder.split('|') : [];

function flagsOf(command: Command): Flag[] {
  const own = command
    .createHelp()
    .visibleOptions(command)
    .map(({ long = '', short, description, required, argChoices, flags }) => ({
      name: long,
      short,
      description,
      takesValue: required,
      choices: argChoices ?? choicesIn(/[<[]([^<>[\]]*)[>\]]$/.exec(flags)?.[1] ?? ''),
    }))
    .flatMap(({ short, ...flag }) => (short ? [flag, { ...flag, name: short }] : flag));
  if (command.parent?.parent || !SERVER_COMMANDS.includes(command.name())) return own;
  const ofServer = [...flagTable].flatMap(([name, { help, type, status }]) =>
    status
      ? []
      : {
          name: `--${name}`,
          description: help,
          takesValue: type.bare === undefined,
          choices: choicesIn(type.placeholder),
        },
  );
  return [...own, ...ofServer];
}

/** None if that would take a sign-in, or fails. */
async function clusterNames(target: TargetFlags): Promise<Candidate[]> {
  try {
    if (findTarget(target).connection.plugin) return [];
    const names = (await listClusters(systemClient(target, TIMEOUT_MS))).map(({ metadata }) => metadata.name);
    return names.filter((name) => CLUSTER_NAME.test(name)).map((name) => [name, '']);
  } catch {
    return [];
  }
}

interface Position {
  command: Command;
  /** The arguments of the command so far. */
  given: string[];
  /** The flag that awaits its value. */
  flag: Flag | undefined;
  target: TargetFlags;
}

/** bash passes `=` as a word of its own. Undefined within the command that follows `--`. */
function positionAfter(program: Command, words: readonly string[]): Position | undefined {
  const position: Position = { command: program, given: [], flag: undefined, target: {} };
  const flagNamed = (name: string | undefined): Flag | undefined =>
    flagsOf(position.command).find((one) => one.name === name);
  const split = words.flatMap((word) => /^(--[^=]+)(=)(.*)$/s.exec(word)?.slice(1).filter(Boolean) ?? word);
  for (const [index, word] of split.entries()) {
    const { command, flag } = position;
    position.flag = undefined;
    if (word === '--') return undefined;
    if (word === '=') position.flag = flagNamed(split[index - 1]);
    else if (flag?.name === '--kubeconfig' || flag?.name === '--data') position.target = { [flag.name.slice(2)]: word };
    else if (flag !== undefined) continue;
    else if (word.startsWith('-')) position.flag = flagNamed(word)?.takesValue ? flagNamed(word) : undefined;
    else if (command.commands.length === 0) position.given.push(word);
    else if (word !== 'help') position.command = command.commands.find((one) => one.name() === word) ?? command;
  }
  return position;
}

async function candidatesAt({ command, given, flag, target }: Position, word: string): Promise<Candidate[]> {
  const plain = (words: readonly string[] = []): Candidate[] => words.map((one) => [one, '']);
  if (flag !== undefined) return CLUSTER_FLAGS.includes(flag.name) ? clusterNames(target) : plain(flag.choices);
  if (word.startsWith('-'))
    return flagsOf(command).flatMap(({ name, description }): Candidate[] =>
      name.startsWith('--') ? [[name, description]] : [],
    );
  if (command.commands.length > 0)
    return command
      .createHelp()
      .visibleCommands(command)
      .map((one) => [one.name(), one.description()]);
  const all = command.registeredArguments;
  const argument = all[given.length] ?? all.find(({ variadic }) => variadic);
  const isNew = command.parent?.name() === 'cluster' && command.name() === 'create';
  if (isNew || !['name', 'cluster'].includes(argument?.name() ?? '')) return plain(argument?.argChoices);
  return (await clusterNames(target)).filter(([name]) => !given.includes(name));
}

/** The last word is the one at the cursor. */
export async function complete(program: Command, words: readonly string[]): Promise<Candidate[]> {
  const [, head = '', word = ''] = /^(--[^=]+=|=$)?(.*)$/s.exec(words.at(-1) ?? '')!;
  const position = positionAfter(program, [...words.slice(0, -1), ...(head ? [head] : [])]);
  const found = position === undefined ? [] : await candidatesAt(position, word);
  return found.flatMap(([one, description]): Candidate[] =>
    one.startsWith(word) ? [[(head === '=' ? '' : head) + one, description]] : [],
  );
}
