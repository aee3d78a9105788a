/** The one reading of a subject, for admission, approval, signing and authentication. */
import { Buffer, isAscii, isUtf8 } from 'node:buffer';
import {
  bitsOf,
  booleanOf,
  DerReader,
  type Element,
  fail,
  inside,
  integerOf,
  oidOf,
  syntaxError,
  TAG,
  timeOf,
  withMessage,
} from './der.ts';

/** The attributes that Go keeps, in the order in which it writes them. */
export const ATTRIBUTES = {
  C: '2.5.4.6',
  ST: '2.5.4.8',
  L: '2.5.4.7',
  street: '2.5.4.9',
  postalCode: '2.5.4.17',
  O: '2.5.4.10',
  OU: '2.5.4.11',
  CN: '2.5.4.3',
  serialNumber: '2.5.4.5',
} as const;
const USER_UID = '1.3.6.1.4.1.57683.2';
const KNOWN: readonly string[] = [...Object.values(ATTRIBUTES), USER_UID];
const BAD_ATTRIBUTE = 'x509: invalid RDNSequence: invalid attribute';

export interface Subject {
  /** The last one, or empty. */
  commonName: string;
  organizations: readonly string[];
  uids: readonly string[];
  /** The string values of the known attributes, by OID. */
  attributes: ReadonlyMap<string, readonly string[]>;
}

function decodeBmp(bytes: Buffer): string | undefined {
  if (bytes.length % 2 !== 0) return undefined;
  for (let i = 0; i < bytes.length; i += 2) {
    const unit = bytes.readUInt16BE(i);
    if (unit >= 0xfffe || (unit >= 0xfdd0 && unit <= 0xfdef) || (unit >= 0xd800 && unit <= 0xdfff)) return undefined;
  }
  const text = Buffer.from(bytes).swap16().toString('utf16le');
  return text.endsWith('\0') ? text.slice(0, -1) : text;
}

function decodeWithout(forbidden: RegExp, bytes: Buffer): string | undefined {
  const text = bytes.toString('latin1');
  return forbidden.test(text) ? undefined : text;
}

/** A decoder returns undefined for invalid bytes. Byte order marks, NULs and spaces are part of a value. */
const STRING_TYPES = new Map<number, [name: string, decode: (bytes: Buffer) => string | undefined]>([
  [TAG.utf8String, ['UTF-8 string', (bytes) => (isUtf8(bytes) ? bytes.toString() : undefined)]],
  [TAG.printableString, ['PrintableString', (bytes) => decodeWithout(/[^A-Za-z0-9 '()+,./:=?*&-]/, bytes)]],
  [TAG.numericString, ['NumericString', (bytes) => decodeWithout(/[^0-9 ]/, bytes)]],
  [TAG.ia5String, ['IA5String', (bytes) => (isAscii(bytes) ? bytes.toString() : undefined)]],
  [TAG.t61String, ['T61String', (bytes) => bytes.toString('latin1')]],
  [TAG.bmpString, ['BMPString', decodeBmp]],
]);

const OTHER_TYPES = new Map<number, (element: Element) => unknown>([
  [TAG.boolean, booleanOf],
  [TAG.integer, integerOf],
  [TAG.bitString, bitsOf],
  [TAG.oid, oidOf],
  [TAG.utcTime, timeOf],
  [TAG.generalizedTime, timeOf],
]);

type Attribute = readonly [oid: string, value: Element];

/** `onOther` gets each value that is not a valid string, with the name of its type if that is a string type. */
function subjectOf(
  all: Iterable<Attribute>,
  onOther: (value: Element, stringType: string | undefined) => void,
): Subject {
  const attributes = new Map(KNOWN.map((oid): [string, string[]] => [oid, []]));
  for (const [oid, value] of all) {
    const [stringType, decode] = STRING_TYPES.get(value.tag) ?? [];
    const text = decode?.(value.content);
    if (text === undefined) onOther(value, stringType);
    else attributes.get(oid)?.push(text);
  }
  return {
    commonName: attributes.get(ATTRIBUTES.CN)!.at(-1) ?? '',
    organizations: attributes.get(ATTRIBUTES.O)!,
    uids: attributes.get(USER_UID)!,
    attributes,
  };
}

function* requestAttributes(name: Buffer): Generator<Attribute> {
  for (const rdn of new DerReader(name).sequence('RDNSequence').items(TAG.set))
    for (const fields of inside(rdn).items(TAG.sequence).map(inside)) yield [fields.oid(), fields.read()];
}

/** The same structure, for which Go has other error messages. */
function* certificateAttributes(name: Buffer): Generator<Attribute> {
  const rdns = new DerReader(name).sequence();
  while (!rdns.done) {
    const rdn = withMessage('x509: invalid RDNSequence', () => inside(rdns.read(TAG.set)));
    while (!rdn.done) {
      const fields = withMessage(BAD_ATTRIBUTE, () => rdn.sequence());
      yield [
        withMessage(`${BAD_ATTRIBUTE} type`, () => fields.oid()),
        withMessage(`${BAD_ATTRIBUTE} value`, () => fields.readShortTagged()),
      ];
    }
  }
}

/** A request may have values of other types, which are ignored. */
export const requestSubject = (name: Buffer): Subject =>
  subjectOf(requestAttributes(name), (value, stringType) => {
    if (value.tag === TAG.utf8String) fail('asn1: invalid UTF-8 string');
    if (value.tag === TAG.bmpString) fail('invalid BMPString');
    if (stringType !== undefined) syntaxError(`${stringType} contains invalid character`);
    OTHER_TYPES.get(value.tag)?.(value);
  });

/** A certificate may not. */
export const certificateSubject = (name: Buffer): Subject =>
  subjectOf(certificateAttributes(name), ({ tag }, stringType) =>
    fail(`${BAD_ATTRIBUTE} value: ${stringType ? `invalid ${stringType}` : `unsupported string type: ${tag}`}`),
  );
