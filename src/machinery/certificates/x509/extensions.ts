/** The extensions of a certificate that Go reads. */
import type { Buffer } from 'node:buffer';
import { ALTERNATIVE_NAMES, type AlternativeNames, countNames, parseAlternativeNames } from './alternative-names.ts';
import { bitsOf, booleanOf, DerReader, type Element, fail, inside, integerOf, oidOf, TAG, withMessage } from './der.ts';
import { type NameConstraints, parseNameConstraints } from './name-constraints.ts';

export interface Extensions {
  isCA?: boolean;
  maxPathLength?: number | undefined;
  /** The key usage has some bits, and keyCertSign is not among them. */
  forbidsSigning?: boolean;
  extendedUsages?: string[];
  names?: AlternativeNames;
  nameConstraints?: NameConstraints;
  /** Policies are the hex of their OIDs, whose arcs can have any size. */
  policies?: string[];
  policyMappings?: { issuer: string; subject: string }[];
  requireExplicitPolicy?: number | undefined;
  inhibitPolicyMapping?: number | undefined;
  inhibitAnyPolicy?: number | undefined;
  hasUnhandledCritical?: boolean;
}

interface Extension {
  oid: string;
  critical: boolean;
  value: Buffer;
}

const NAME_CONSTRAINTS = '2.5.29.30';
const KEY_CERT_SIGN = 0x04;
/** Parsed extensions can take a hundred times their size in memory. */
const MAX_BYTES = 128 << 10;

function optionalFlag(fields: DerReader): boolean {
  const flag = fields.optional(TAG.boolean);
  return flag !== undefined && booleanOf(flag);
}

/** `field` can replace the error of each part. */
export function readExtension(
  fields: DerReader,
  field: <T>(name: string, read: () => T) => T = (_, read) => read(),
): Extension {
  return {
    oid: field('OID', () => fields.oid()),
    critical: field('critical', () => optionalFlag(fields)),
    value: field('value', () => fields.read(TAG.octetString)).content,
  };
}

const entriesOf = (value: DerReader): DerReader[] => Array.from(value.sequence().items(TAG.sequence), inside);
const readPolicy = (fields: DerReader): string => fields.read(TAG.oid).content.toString('hex');

/** A negative count has no effect. */
function skipCount(element: Element | undefined): number | undefined {
  const count = element === undefined ? -1 : integerOf(element);
  return count < 0 ? undefined : count;
}

function keyUsage(value: DerReader): Extensions {
  const element = value.read(TAG.bitString);
  bitsOf(element);
  const [, first = 0, second = 0] = element.content;
  return { forbidsSigning: (first !== 0 || second >= 0x80) && (first & KEY_CERT_SIGN) === 0 };
}

function basicConstraints(value: DerReader): Extensions {
  const fields = value.sequence();
  const isCA = optionalFlag(fields);
  const length = fields.optional(TAG.integer);
  return { isCA, maxPathLength: length && (skipCount(length) ?? fail('negative path length')) };
}

function certificatePolicies(value: DerReader): Extensions {
  const policies = entriesOf(value).map(readPolicy);
  const isMalformed = (hex: string): boolean => !/[0-7].$/.test(hex) || /^(?:(?:..)*[0-7].)?80/.test(hex);
  return new Set(policies).size < policies.length || policies.some(isMalformed) ? fail('invalid policy') : { policies };
}

function policyMappings(value: DerReader): Extensions {
  return { policyMappings: entriesOf(value).map((pair) => ({ issuer: readPolicy(pair), subject: readPolicy(pair) })) };
}

function policyConstraints(value: DerReader): Extensions {
  const fields = value.sequence();
  return {
    requireExplicitPolicy: skipCount(fields.optional(TAG.primitive)),
    inhibitPolicyMapping: skipCount(fields.optional(TAG.primitive + 1)),
  };
}

function checkDistributionPoints(value: DerReader): Extensions {
  for (const point of entriesOf(value)) {
    const name = point.optional(TAG.constructed);
    if (name !== undefined) inside(inside(name).read(TAG.constructed)).items();
  }
  return {};
}

type Entry<T> = [nameInErrors: string, read: (value: DerReader) => T];

const READERS = new Map<string, Entry<Extensions>>([
  ['2.5.29.15', ['key usage', keyUsage]],
  ['2.5.29.19', ['basic constraints', basicConstraints]],
  ['2.5.29.31', ['CRL distribution points', checkDistributionPoints]],
  ['2.5.29.32', ['certificate policies', certificatePolicies]],
  ['2.5.29.33', ['policy mappings extension', policyMappings]],
  ['2.5.29.36', ['policy constraints extension', policyConstraints]],
  [
    '2.5.29.37',
    ['extended key usages', (value) => ({ extendedUsages: Array.from(value.sequence().items(TAG.oid), oidOf) })],
  ],
  [
    '2.5.29.54',
    ['inhibit any policy extension', (value) => ({ inhibitAnyPolicy: skipCount(value.read(TAG.integer)) })],
  ],
]);

/** These decide nothing, but must be well-formed and not critical. */
const HINTS = new Map<string, Entry<unknown>>([
  ['2.5.29.14', ['subject key identifier', (value) => value.read(TAG.octetString)]],
  ['2.5.29.35', ['authority key identifier', (value) => value.sequence().optional(TAG.primitive)]],
  [
    '1.3.6.1.5.5.7.1.1',
    [
      'authority info access',
      (value) => entriesOf(value).map((entry) => [entry.oid(), entry.optional(TAG.primitive + 6)]),
    ],
  ],
]);

function interpret({ oid, critical, value }: Extension): Extensions {
  const unhandled = critical ? { hasUnhandledCritical: true } : {};
  if (oid === ALTERNATIVE_NAMES) {
    const names = parseAlternativeNames(value);
    return { names, ...(countNames(names) === 0 && unhandled) };
  }
  if (oid === NAME_CONSTRAINTS) {
    const nameConstraints = parseNameConstraints(value);
    return { nameConstraints, ...(nameConstraints.hasOtherKinds && unhandled) };
  }
  const run = <T>([name, read]: Entry<T>): T => withMessage(`x509: invalid ${name}`, () => read(new DerReader(value)));
  const [reader, hint] = [READERS.get(oid), HINTS.get(oid)];
  if (reader !== undefined) return run(reader);
  if (hint === undefined) return unhandled;
  if (critical) fail(`x509: ${hint[0]} incorrectly marked critical`);
  run(hint);
  return {};
}

/** `field` is the certificate's field [3]. */
export function parseExtensions(field: Element): Extensions {
  if (field.content.length > MAX_BYTES) fail(`x509: the extensions are larger than ${MAX_BYTES} bytes`);
  const list = withMessage('x509: malformed extensions', () => inside(field).sequence());
  const byOid = new Map<string, Extension>();
  while (!list.done) {
    const fields = withMessage('x509: malformed extension', () => list.sequence());
    const extension = readExtension(fields, (name, read) =>
      withMessage(`x509: malformed extension ${name} field`, read),
    );
    if (byOid.has(extension.oid)) fail(`x509: certificate contains duplicate extension with OID "${extension.oid}"`);
    byOid.set(extension.oid, extension);
  }
  const extensions: Extensions = {};
  for (const extension of byOid.values()) Object.assign(extensions, interpret(extension));
  return extensions;
}
