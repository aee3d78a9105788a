/** Gives every mistyped command, option and choice a suggestion. Commander's own miss choices and `--flag=value`. */

import type { Command } from 'commander';
import { closest, didYouMean, suggestion } from '../local/suggest.ts';
import { printableArgument } from '../local/usage.ts';

const childrenOf = (command: Command): Command[] => command.createHelp().visibleCommands(command);
export const pathOf = (command: Command): string =>
  command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();

/** kind and kubectl put the verb first, as in `create cluster`. */
function commandHint(parent: Command, word: string, next = ''): string {
  const children = childrenOf(parent);
  const groups = children.filter((child) => child.commands.some((below) => below.name() === word));
  const named = closest(
    next,
    groups.map((group) => group.name()),
  );
  const meant = groups.filter((group) => named.length === 0 || named.includes(group.name()));
  if (meant.length > 0) return suggestion(meant.map((group) => `"${pathOf(group)} ${word}"`));
  return didYouMean(
    word,
    children.map((child) => child.name()),
  );
}

function improved(command: Command, message: string): string {
  // A stray argument may be a secret.
  const excess = /^too many arguments.*? but got \d+(?=: )/s.exec(message)?.[0];
  if (excess !== undefined) return `${excess}.`;
  const unknown = /^unknown option '(.*)'$/s.exec(message)?.[1];
  if (unknown !== undefined) {
    const option = printableArgument(unknown);
    const known = command
      .createHelp()
      .visibleOptions(command)
      .flatMap(({ long }) => long ?? []);
    return `unknown option '${option}'.${didYouMean(option, known)}`;
  }
  const value = / (?:argument|value) '([^']*)' (?:is|from) /.exec(message)?.[1];
  const choices = message.split('Allowed choices are ')[1]?.slice(0, -1);
  return value && choices ? message + didYouMean(value, choices.split(', ')) : message;
}

/** For a whole tree of commands, once it is complete. */
export function addSuggestions(command: Command): void {
  command.showSuggestionAfterError(false).configureOutput({
    outputError: (text, write) => write(`gunwale: ${improved(command, text.replace(/^error: /, '').trimEnd())}\n`),
  });
  if (command.commands.length === 0) return;
  const parse = command.parseOptions.bind(command);
  // Here, because with `help` or `--help` commander would print the parent's help instead.
  command.parseOptions = (args) => {
    const parsed = parse(args);
    const [word, next] = parsed.operands.slice(parsed.operands[0] === 'help' ? 1 : 0);
    if (word !== undefined && word !== 'help' && !command.commands.some((child) => child.name() === word))
      command.error(`unknown command '${printableArgument(word)}'.${commandHint(command, word, next)}`);
    return parsed;
  };
  for (const child of command.commands) addSuggestions(child);
}
