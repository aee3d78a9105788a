import * as v from 'valibot';
import { featureGatesError } from '../feature-gates.ts';
import { canonicalKeys, runtimeConfigError } from '../runtime-config.ts';

type Switches = Readonly<Record<string, boolean>>;

const switches = v.record(v.string(), v.boolean());

const checkedBy = (errorOf: (value: Switches) => string | undefined): v.RawCheckAction<Switches> =>
  v.rawCheck(({ dataset, addIssue }) => {
    const message = dataset.typed ? errorOf(dataset.value) : undefined;
    if (message !== undefined) addIssue({ message });
  });

export const gateFields = {
  runtimeConfig: v.optional(v.pipe(switches, v.transform(canonicalKeys), checkedBy(runtimeConfigError)), {}),
  featureGates: v.optional(v.pipe(switches, v.readonly(), checkedBy(featureGatesError)), {}),
} satisfies v.ObjectEntries;
