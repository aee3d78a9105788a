/** The feature gates of each release, and the gates that stand for a release's other changes. */
import { RELEASE_GATES, type ReleaseGate } from './release-gates/index.ts';
import { perRelease, type Release, type ReleaseSetting, releaseOf, releasesUpTo } from './releases.ts';
import { releaseTable } from './table-changes.ts';
// Not `#tables/features`: scripts in plain Node.js reach this through the flags, and need the attribute.
import changes from './tables/features.changes.json' with { type: 'json' };
import table from './tables/features.json' with { type: 'json' };

type Added = { [R in keyof typeof changes]: keyof (typeof changes)[R]['+'] }[keyof typeof changes];

export type Gate = keyof typeof table | Added | ReleaseGate;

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

/** The part of a cluster's settings that decides its gates. */
export interface Features extends ReleaseSetting {
  readonly featureGates?: FeatureGates | undefined;
}

const tableOf = releaseTable<Record<Gate, GateSpec>>(table, changes);

/** The gates that users can name. */
export const gateSpecs: (release: Release) => ReadonlyMap<Gate, GateSpec> = perRelease(
  (release) => new Map(Object.entries(tableOf(release)) as [Gate, GateSpec][]),
);

/** Of the gates that users cannot name, those that are on: a removed gate keeps its last default. */
const fixedOn: (release: Release) => ReadonlySet<string> = perRelease((release) => {
  const releases = releasesUpTo(release);
  const lastSpecs = new Map(releases.flatMap((one) => [...gateSpecs(one)]));
  const removed = [...lastSpecs].filter(([gate, spec]) => spec.default && !gateSpecs(release).has(gate));
  const made = Object.entries<Release>(RELEASE_GATES).filter(([, since]) => releases.includes(since));
  return new Set([...removed, ...made].map(([gate]) => gate));
});

export function isEnabled(features: Features | undefined, gate: Gate): boolean {
  const release = releaseOf(features);
  const spec = gateSpecs(release).get(gate);
  if (spec === undefined) return fixedOn(release).has(gate);
  const gates = features?.featureGates;
  const ofStage = spec.stage === 'ALPHA' ? gates?.AllAlpha : spec.stage === 'BETA' ? gates?.AllBeta : undefined;
  return gates?.[gate] ?? ofStage ?? spec.default;
}

/** The gates that differ from their defaults. */
export const changedGates = (features: Features): [Gate, GateSpec][] =>
  [...gateSpecs(releaseOf(features))].filter(([gate, spec]) => isEnabled(features, gate) !== spec.default);

let current: Features | undefined;

/** Runs synchronous validation under a cluster's gates, which the validators read with {@link isOn}. */
export function withGates<T>(features: Features | undefined, validate: () => T): T {
  const outer = current;
  current = features;
  try {
    return validate();
  } finally {
    current = outer;
  }
}

/** Outside {@link withGates}, the default. */
export const isOn = (gate: Gate): boolean => isEnabled(current, gate);

/** The gates of {@link withGates}. */
export const currentFeatures = (): Features | undefined => current;

/** The release of {@link withGates}, for validators that read a table. */
export const currentRelease = (): Release => releaseOf(current);

const GATED_PATHS: ReadonlyMap<string, Gate> = new Map([
  ['/flagz', 'ComponentFlagz'],
  ['/statusz', 'ComponentStatusz'],
]);

/** Whether a non-resource path belongs to a disabled feature. */
export function isPathDisabled(features: Features | undefined, path: string): boolean {
  const gate = GATED_PATHS.get(path);
  return gate !== undefined && !isEnabled(features, gate);
}
