/** Cases that call each overload of the CEL function table from an admission policy. */
import { type TextFiller, textFillers } from '../fillers.ts';
import { NAME } from '../kinds.ts';
import { type CelSignature, CLUSTER, type Step } from '../protocol.ts';
import { bindPolicy, CORE, write } from '../routes.ts';
import type { Case } from '../search.ts';

const POLICIES = 'validatingadmissionpolicies';
const LARGEST_COUNT = 9e6;
/** A ConfigMap holds 1 MiB. */
const LONGEST_TEXT = 1 << 20;
const TEXT = 'object.data.text';
/** Texts that the library's parsers take, by the type that they give. */
const SAMPLES: Record<string, string> = {
  'kubernetes.Quantity': '1.5e3',
  'kubernetes.URL': 'https://a.io/b?c=1',
  'kubernetes.Semver': '1.2.3-a.1',
  'net.IP': 'fd00::1',
  'net.CIDR': '10.0.0.0/8',
  duration: '1h30m',
  timestamp: '2026-01-01T00:00:00.5Z',
  double: '1.5e3',
};

function call({ name, member }: CelSignature, args: readonly string[]): string {
  if (member) return `${args[0]}.${name}(${args.slice(1).join(', ')})`;
  if (name === '@in') return `(${args[0]} in ${args[1]})`;
  if (!name.includes('_')) return `${name}(${args.join(', ')})`;
  let next = 0;
  return `(${name.replace(/_/g, () => args[next++]!)})`;
}

/** An expression of the type whose size follows `n` and the text; undefined if there is none. */
function argument(type: string, n: number, functions: readonly CelSignature[]): string | undefined {
  const range = `lists.range(${n})`;
  const fixed: Record<string, string> = {
    string: TEXT,
    bytes: `bytes(${TEXT})`,
    int: `${n}`,
    uint: `${n}u`,
    double: `${n}.0`,
    bool: 'true',
  };
  if (Object.hasOwn(fixed, type)) return fixed[type];
  if (/^(<?[A-Z]>?|dyn)$/.test(type) || /^list\((<?[A-Z]>?|dyn|int)\)$/.test(type)) return range;
  if (type === 'list(string)') return `${TEXT}.split('')`;
  if (type.startsWith('list(list')) return `[${range}, ${range}]`;
  if (type.startsWith('map(')) return `${range}.transformMap(i, v, v)`;
  if (type.startsWith('optional')) return `optional.of(${range})`;
  const parser = functions.find(({ args, result }) => result === type && args.join() === 'string');
  return parser && call(parser, [TEXT]);
}

function steps(expression: string, text: string): Step[] {
  const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] };
  const spec = { matchConstraints: { resourceRules: [rule] }, validations: [{ expression }] };
  const path = `${CLUSTER}/apis/admissionregistration.k8s.io/v1/${POLICIES}`;
  return [
    write('create the policy', 'POST', path, { metadata: { name: NAME }, spec }),
    bindPolicy(POLICIES),
    write('evaluate', 'POST', `${CORE}/configmaps?dryRun=All`, { metadata: { name: 'a' }, data: { text } }),
  ];
}

export function* celCases(functions: readonly CelSignature[]): Generator<Case> {
  for (const signature of functions) {
    const { id, args, result } = signature;
    const argumentsFor = (n: number): (string | undefined)[] => args.map((type) => argument(type, n, functions));
    if (argumentsFor(1).includes(undefined) || args.length === 0) continue;
    const usesText = argumentsFor(1).some((text) => text!.includes(TEXT));
    const isScalar = args.every((type) => /^(u?int|double|bool)$/.test(type)) && !result.startsWith('list');
    if (isScalar) continue;
    const once = (n: number): string => `[${call(signature, argumentsFor(n) as string[])}].size() == 1`;
    // Variables keep the arguments from being built, and charged, in each round.
    const looped = (n: number): string => {
      const inner = `lists.range(${n}).all(i, [${call(
        signature,
        args.map((_, i) => `a${i}`),
      )}].size() == 1)`;
      return argumentsFor(n).reduce<string>((body, value, i) => `[${value}].all(a${i}, ${body})`, inner);
    };
    const parsed = [result, ...args].find((type) => Object.hasOwn(SAMPLES, type));
    const isParser = args.join() === 'string';
    const fillers: TextFiller[] = textFillers(
      parsed ? [SAMPLES[parsed]!] : [],
      usesText && (isParser || !parsed),
      /match|find/.test(id),
    );
    const size = usesText ? { limit: LONGEST_TEXT, most: LONGEST_TEXT } : { most: LARGEST_COUNT };
    for (const [i, { name, text, most }] of fillers
      .slice(0, usesText && (isParser || !parsed) ? undefined : 1)
      .entries())
      yield {
        id: `cel ${id} | ${name} | once`,
        ...size,
        ...(most && { most }),
        screened: i > 0,
        isProgram: true,
        steps: (n) => steps(once(n), usesText ? text(n) : ''),
      };
    const loopText = (n: number): string => (parsed ? SAMPLES[parsed]! : usesText ? 'a'.repeat(n) : '');
    yield {
      id: `cel ${id} | n calls | loop`,
      most: 200_000,
      isProgram: true,
      steps: (n) => steps(looped(n), loopText(n)),
    };
  }
}
