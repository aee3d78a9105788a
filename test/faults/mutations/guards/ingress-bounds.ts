import type { Guard } from '../guards.ts';

const INGRESS = 'test/unit/apiserver/ingress/bounds.guards.test.ts';

export const guards: Guard[] = [
  {
    guard: "the rate limiter's table has a cap",
    file: 'src/apiserver/ingress/rate-limit.ts',
    find: '    if (this.#own.size >= MAX_TRACKED) this.#own.clear();\n',
    replace: '',
    test: `${INGRESS} > the rate limiter tracks 1,000 Ingresses at most`,
  },
  {
    guard: 'the rate limiter remembers what an Ingress took from the reserve',
    file: 'src/apiserver/ingress/rate-limit.ts',
    find: '    this.#own.set(ingress, own);\n',
    replace: '',
    test: `${INGRESS} > the rate limiter tracks 1,000 Ingresses at most`,
  },
  {
    guard: "many Ingresses do not lift the cluster's rate limit",
    file: 'src/apiserver/ingress/rate-limit.ts',
    find: ' && this.#shared.take(now);',
    replace: ';',
    test: `${INGRESS} > no number of Ingresses gets more than the cluster's burst and reserve`,
  },
  {
    guard: 'patterns have a bound on their steps',
    file: 'src/apiserver/ingress/patterns.ts',
    find: '({ steps: PATTERN_STEPS })',
    replace: '({ steps: Infinity })',
    test: `${INGRESS} > patterns get ten million steps`,
  },
  {
    guard: 'a literal path counts as work',
    file: 'src/apiserver/ingress/patterns.ts',
    find: '  spend(pattern.length);\n',
    replace: '',
    test: `${INGRESS} > a literal path counts as work too`,
  },
  {
    guard: 'a match has nine captures at most',
    file: 'src/apiserver/ingress/patterns.ts',
    find: 'Math.min(MAX_CAPTURES, matcher.groupCount())',
    replace: 'matcher.groupCount()',
    test: `${INGRESS} > a match has nine captures at most, and an example comes from 256 characters`,
  },
  {
    guard: "only a pattern's start is searched for an example",
    file: 'src/apiserver/ingress/patterns.ts',
    find: '    .slice(0, 256)\n',
    replace: '',
    test: `${INGRESS} > a match has nine captures at most, and an example comes from 256 characters`,
  },
  {
    guard: 'every alternative of a pattern matches only at the start',
    file: 'src/apiserver/ingress/patterns.ts',
    find: `^(?:\${path})`,
    replace: `^\${path}`,
    test: `${INGRESS} > a pattern matches only at the start of a path, in every alternative and in any case`,
  },
  {
    guard: 'a pattern ignores case',
    file: 'src/apiserver/ingress/patterns.ts',
    find: '`(?i)^',
    replace: '`^',
    test: `${INGRESS} > a pattern matches only at the start of a path, in every alternative and in any case`,
  },
  {
    guard: 'a literal path beside patterns ignores case',
    file: 'src/apiserver/ingress/patterns.ts',
    find: 'asciiLowerCase(path.slice(0, pattern.length))',
    replace: 'path.slice(0, pattern.length)',
    test: `${INGRESS} > a pattern matches only at the start of a path, in every alternative and in any case`,
  },
];
