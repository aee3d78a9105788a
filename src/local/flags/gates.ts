import { featureGatesError } from '../../apiserver/config/feature-gates.ts';
import {
  canonicalKey,
  canonicalKeys,
  type RuntimeConfig,
  runtimeConfigError,
  unimplementedKeys,
  WILDCARDS,
} from '../../apiserver/config/runtime-config.ts';
import { changedGates, type FeatureGates, type GateSpec, gateSpecs } from '../../machinery/api/features.ts';
import type { Release } from '../../machinery/api/releases.ts';
import { parseBool } from '../../util/go-strings.ts';
import { withSuggestion } from '../suggest.ts';
import { UsageError } from '../usage.ts';
import { type FlagGroup, flagGroup, type ParsedFlags, refused } from './group.ts';
import { releaseFlags, releasesOf } from './release.ts';
import { bool, map, reject, string, type ValueType } from './values.ts';

type Texts = Readonly<Record<string, string>>;

/** A later occurrence may replace a bad value, so values are read once all are known. */
function requestedApis(texts: Texts): RuntimeConfig {
  const entries = Object.entries(texts).map(([key, text]): [string, boolean] => {
    if (WILDCARDS.has(key) && text !== 'true' && text !== 'false')
      throw new UsageError(`--runtime-config: invalid value ${key}=${text}.`);
    const value = text === '' || key === 'api/legacy' || parseBool(text);
    if (value !== undefined) return [key, value];
    throw new UsageError(`--runtime-config: invalid value of ${canonicalKey(key)}: ${text}; must be true or false.`);
  });
  return canonicalKeys(Object.fromEntries(entries));
}

/** Unimplemented resources that only a wildcard asks for. The stored setting disables them by name. */
function leftOut(config: RuntimeConfig): string[] {
  const named = unimplementedKeys(Object.fromEntries(Object.entries(config).filter(([key]) => !WILDCARDS.has(key))));
  return unimplementedKeys(config).filter((key) => !named.includes(key));
}

function runtimeConfigOf(texts: Texts): RuntimeConfig {
  const requested = requestedApis(texts);
  return { ...requested, ...Object.fromEntries(leftOut(requested).map((key) => [key, false])) };
}

const runtimeConfigFlag = flagGroup(
  {
    'runtime-config': {
      type: { ...map(string(), ''), placeholder: 'API=true|false,...' },
      help: 'APIs to serve or not: GROUP/VERSION, GROUP/VERSION/RESOURCE, api/all, api/ga, api/beta or api/alpha; see docs/features.md',
      releaseError: (texts: Texts, release: Release) => runtimeConfigError(runtimeConfigOf(texts), release),
      notice(texts: Texts) {
        const keys = leftOut(requestedApis(texts));
        return keys.length > 0 && `not implemented, so not served: ${keys.join(', ')}`;
      },
    },
  },
  ({ 'runtime-config': texts = {} }) => ({ runtimeConfig: runtimeConfigOf(texts) }),
);

interface GivenGates {
  gates: FeatureGates;
  /** Whether they had the prefix `kube:`. */
  prefixed?: boolean;
}

function withGate({ gates, prefixed: before }: GivenGates, entry: string): GivenGates {
  const [, component = '', name = '', text] = /^(?:([^:]*):)?([^=]*)(?:=(.*))?$/s
    .exec(entry)!
    .map((part) => part?.trim());
  if (component !== '' && component !== 'kube') reject(`component not registered: ${component}`);
  const prefixed = component !== '';
  if (before === !prefixed)
    reject('set kube feature gates with default empty prefix or kube: prefix consistently, do not mix use');
  if (name === '' && text === undefined) return { gates, prefixed };
  const value = parseBool(text ?? reject(`missing bool value for ${name}`));
  return {
    gates: { ...gates, [name]: value ?? reject(`invalid value of ${name}=${text}; must be true or false`) },
    prefixed,
  };
}

const gateList: ValueType<GivenGates> = {
  placeholder: 'GATE=true|false,...',
  repeatable: true,
  read: (text, previous = { gates: {} }) => text.split(',').filter(Boolean).reduce(withGate, previous),
};

const IGNORED_REASONS: Readonly<Record<NonNullable<GateSpec['ignored']>, string>> = {
  component: 'read only by other components',
  internals: 'internal to kube-apiserver',
};

function ignoredNotice({ gates }: GivenGates, parsed: ParsedFlags): string {
  const changed = changedGates({ kubernetesVersion: releasesOf(parsed)[0], featureGates: gates });
  return Object.entries(IGNORED_REASONS)
    .flatMap(([kind, reason]) => {
      const names = changed.filter(([, { ignored }]) => ignored === kind).map(([gate]) => gate);
      return names.length > 0 ? `no effect of ${names.join(', ')} (${reason})` : [];
    })
    .join('; ');
}

function gatesError({ gates }: GivenGates, kubernetesVersion: Release): string | undefined {
  const error = featureGatesError({ kubernetesVersion, featureGates: gates });
  const unknown = /^unrecognized feature gate: (.*)/s.exec(error ?? '')?.[1];
  return unknown ? withSuggestion(error!, unknown, gateSpecs(kubernetesVersion).keys()) : error;
}

const featureGatesFlag = flagGroup(
  {
    'feature-gates': {
      type: gateList,
      help: 'features to switch; see docs/features.md',
      releaseError: gatesError,
      notice: ignoredNotice,
    },
  },
  ({ 'feature-gates': { gates } = { gates: {} } }) => ({ featureGates: gates }),
);

const NOT_EMULATING = 'it needs an emulated version, and each release is served as itself';

export const gateFlags: readonly FlagGroup[] = [
  releaseFlags,
  runtimeConfigFlag,
  featureGatesFlag,
  flagGroup({
    'emulation-forward-compatible': refused(bool, NOT_EMULATING, 'false'),
    'runtime-config-emulation-forward-compatible': refused(bool, NOT_EMULATING, 'false'),
  }),
];
