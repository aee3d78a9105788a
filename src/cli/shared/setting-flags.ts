import { type Command, Option } from 'commander';
import { storedFlags } from '../../local/flags/commands.ts';
import { helpOf } from '../../local/flags/describe.ts';
import type { ParsedFlags } from '../../local/flags/group.ts';
import { readFlags, splitArguments } from '../../local/flags/parse.ts';
import { flagTable, isSetting } from '../../local/flags/table.ts';

/**
 * Adds the cluster settings of `start` to a command. Commander only lists them, because its syntax differs from
 * kube-apiserver's. The returned function reads them after parsing.
 */
export function declareSettingFlags(command: Command): () => ParsedFlags {
  const reserved = command.options.map((option) => option.name());
  for (const [name, flag] of flagTable) {
    if (reserved.includes(name) || !isSetting(name)) continue;
    const { bare, placeholder } = flag.type;
    command.addOption(new Option(`--${name} ${bare ? `[${placeholder}]` : `<${placeholder}>`}`, helpOf(flag)));
  }
  let parsed = readFlags([]);
  const parseOthers = command.parseOptions.bind(command);
  command.parseOptions = (args) => {
    const { flags, others } = splitArguments(args, reserved);
    parsed = storedFlags(readFlags(flags));
    return parseOthers(others);
  };
  return () => parsed;
}
