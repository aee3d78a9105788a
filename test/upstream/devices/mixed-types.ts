/** Selectors that compare values of different types. Some are false, and some are errors. */
import { siteOf } from './hard-scenario.ts';
import type { Scenario } from './scenario.ts';

/** `A` stands for the device's attributes, and `C` for its capacities. */
const EXPRESSIONS = [
  "A.level == '8.6.0'",
  "A.level != '8.6.0'",
  "'8.6.0' == A.level",
  "A.level in ['8.6.0']",
  'A.level in [A.model, A.cores]',
  "'8.6.0' in [A.level]",
  "[A.level] == ['8.6.0']",
  "A.?level.orValue('') == '8.6.0'",
  "A.level == '8.6.0' || A.fast",
  "A.level >= '8.0.0'",
  'A.level == 8',
  'A.level == null',
  "A.level == semver('8.6.0')",
  "A.level == quantity('8')",
  "A.model == semver('8.6.0')",
  "semver('8.6.0') == A.model",
  "A.model.isGreaterThan(semver('1.0.0'))",
  "A.cores == '8'",
  "A.cores > '4'",
  'A.cores == 8.0',
  "A.fast == 'true'",
  'C.memory == A.cores',
  'C.memory != A.cores',
  'A.cores == C.memory',
  "dyn(C.memory) == '16Gi'",
  "dyn(C.memory) in ['16Gi']",
  'dyn(C.memory) > 8',
];

const attributes = { level: { version: '8.6.0' }, model: { string: '8.6.0' }, cores: { int: 8 }, fast: { bool: true } };
const devices = [{ name: 'dev', attributes, capacity: { memory: { value: '16Gi' } } }];

/** Each expression in a plain request, and in the first entry of a prioritized list. */
export const mixedTypeScenarios = (): [string, Scenario][] =>
  EXPRESSIONS.flatMap((text, i) =>
    ['exactly', 'prioritized'].map((form): [string, Scenario] => {
      const name = `mixed-${i}-${form}`;
      const expression = text
        .replaceAll('A.', `device.attributes['${name}.example.com'].`)
        .replaceAll('C.', `device.capacity['${name}.example.com'].`);
      const ask = { deviceClassName: name, selectors: [{ cel: { expression } }] };
      const firstAvailable = [
        { name: 'selected', ...ask },
        { name: 'any', deviceClassName: name },
      ];
      const requests = [{ name: 'gpu', ...(form === 'exactly' ? { exactly: ask } : { firstAvailable }) }];
      return [`${text} (${form})`, siteOf(name, { devices, claims: [{ requests }] })];
    }),
  );
