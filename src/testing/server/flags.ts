/** Turns the options of `startCluster` into the flags of `gunwale run`. */

import { flagTable } from '../../local/flags/table.ts';
import { didYouMean } from '../../local/suggest.ts';
import { UsageError } from '../../local/usage.ts';

/** With these, `gunwale run` starts no cluster. */
export const WITHOUT_CLUSTER: readonly string[] = ['dry-run', 'version'];

export const optionName = (flag: string): string => flag.replace(/-(.)/g, (_, first: string) => first.toUpperCase());

/** An array repeats its flag. Throws UsageError. */
export function flagsOf(options: Record<string, unknown>): string[] {
  return Object.entries(options).flatMap(([option, value]) => {
    const flag = flagFor(option);
    if (Array.isArray(value) && !flagTable.get(flag)!.type.repeatable)
      throw new UsageError(`The option ${option} takes one value, not an array.`);
    return [value].flat().map((item) => `--${flag}=${item}`);
  });
}

function flagFor(option: string): string {
  const letters = (name: string): string => name.replace(/[-_]/g, '').toLowerCase();
  const flag = [...flagTable.keys()].find((name) => letters(name) === letters(option));
  if (flag === undefined)
    throw new UsageError(
      `Unknown option ${JSON.stringify(option)}: use the flags of "gunwale start --help-all" in camel case, such as simulatedNodes.${didYouMean(option, [...flagTable.keys()].map(optionName))}`,
    );
  if (WITHOUT_CLUSTER.includes(flag)) {
    const advice = flag === 'version' ? 'to choose a release, use kubernetesVersion' : 'omit it';
    throw new UsageError(`The option ${option} would start no cluster: ${advice}.`);
  }
  if (optionName(flag) !== option) throw new UsageError(`Unknown option "${option}": write ${optionName(flag)}.`);
  return flag;
}
