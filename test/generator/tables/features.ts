/** The release's feature gates, with Gunwale's decision about each. */
import { effectsIn } from '../inputs/gate-effects.ts';
import { INTERNAL_GATES, OTHER_COMPONENTS_GATES } from '../inputs/ignored-gates.ts';
import { mapValues, sortKeys } from '../json.ts';

export type Gates = Record<string, { stage: string; default: boolean; locked?: true; requires?: string[] }>;

function reasonToIgnore(gate: string): string | undefined {
  if (OTHER_COMPONENTS_GATES.includes(gate)) return 'component';
  return INTERNAL_GATES.includes(gate) ? 'internals' : undefined;
}

export function featuresTable(gates: Gates, version: string): unknown {
  const effects = effectsIn(version.split('.', 2).join('.'));
  // Not an error, because the inputs serve every release.
  const unused = [...Object.keys(effects), ...OTHER_COMPONENTS_GATES, ...INTERNAL_GATES].filter(
    (name) => gates[name] === undefined || gates[name].locked,
  );
  if (unused.length > 0) console.log(`These gates in inputs/ are unknown or locked here: ${unused.join(', ')}`);
  return mapValues(sortKeys(gates), ({ requires, ...spec }, name) => {
    const effect = effects[name];
    const ignored = effect === undefined ? reasonToIgnore(name) : undefined;
    return spec.locked ? { ...spec, requires } : { ...spec, ignored, requires, effect };
  });
}

/** The flag that turns on those of the named gates that this release has and leaves off. */
export function enablingFlag(gates: Gates, names: readonly string[]): string {
  const off = names.filter((name) => gates[name]?.default === false);
  return `--feature-gates=${off.map((name) => `${name}=true`).join()}`;
}
