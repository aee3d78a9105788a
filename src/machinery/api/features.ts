/** The feature gates of kube-apiserver 1.36.3. */
// Not `#tables/features`: scripts in plain Node.js reach this through the flags, and need the attribute.
import table from './tables/features.json' with { type: 'json' };

export type Gate = keyof typeof table;

export interface GateSpec {
  stage: 'ALPHA' | 'BETA' | 'GA' | 'DEPRECATED';
  default: boolean;
  locked?: true;
  /** Gates that must be on while this one is. */
  requires?: Gate[];
  /** What the non-default value does. With neither this nor `ignored`, that value is refused. */
  effect?: string;
  /** The gate belongs to another component, or to internals that no client sees. */
  ignored?: 'component' | 'internals';
}

/** Values that were set, by name, including `AllAlpha` and `AllBeta`. */
export type FeatureGates = Readonly<Record<string, boolean>>;

export const gateSpecs: ReadonlyMap<Gate, GateSpec> = new Map(Object.entries(table) as [Gate, GateSpec][]);

export function isEnabled(gates: FeatureGates | undefined, gate: Gate): boolean {
  const { stage, default: fallback } = gateSpecs.get(gate)!;
  const ofStage = stage === 'ALPHA' ? gates?.AllAlpha : stage === 'BETA' ? gates?.AllBeta : undefined;
  return gates?.[gate] ?? ofStage ?? fallback;
}

/** The gates that differ from their defaults. */
export const changedGates = (gates: FeatureGates): [Gate, GateSpec][] =>
  [...gateSpecs].filter(([gate, spec]) => isEnabled(gates, gate) !== spec.default);

let current: FeatureGates | undefined;

/** Runs synchronous validation under a cluster's gates, which the validators read with {@link isOn}. */
export function withGates<T>(gates: FeatureGates | undefined, validate: () => T): T {
  const outer = current;
  current = gates;
  try {
    return validate();
  } finally {
    current = outer;
  }
}

/** Outside {@link withGates}, the default. */
export const isOn = (gate: Gate): boolean => isEnabled(current, gate);

const GATED_PATHS: ReadonlyMap<string, Gate> = new Map([
  ['/flagz', 'ComponentFlagz'],
  ['/statusz', 'ComponentStatusz'],
]);

/** Whether a non-resource path belongs to a disabled feature. */
export function isPathDisabled(gates: FeatureGates | undefined, path: string): boolean {
  const gate = GATED_PATHS.get(path);
  return gate !== undefined && !isEnabled(gates, gate);
}
