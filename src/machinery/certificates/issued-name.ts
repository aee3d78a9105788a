/** Subjects of the certificates that Gunwale issues. */
// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import { Buffer } from 'node:buffer';
import { Name } from '@peculiar/x509';
import { encode, TAG } from './x509/der.ts';
import { ATTRIBUTES, type Subject } from './x509/subject.ts';

/** Relative distinguished names, each with its values by attribute name or OID. */
type Rdns = Record<string, string[]>[];

/** Gives each value a string type. The library would parse a plain string for quotes, backslashes and `#`. */
export function literalName(rdns: Rdns): Name {
  const typed = (value: string): { printableString: string } | { utf8String: string } =>
    Name.isPrintableString(value) ? { printableString: value } : { utf8String: value };
  return new Name(
    rdns.map((rdn) => Object.fromEntries(Object.entries(rdn).map(([type, values]) => [type, values.map(typed)]))),
  );
}

/** DER sorts a set by the encodings of its members, which begin with their length. */
function inSetOrder(values: readonly string[]): string[] {
  return values
    .map((value) => ({
      value,
      der: encode(Name.isPrintableString(value) ? TAG.printableString : TAG.utf8String, [Buffer.from(value)]),
    }))
    .sort((a, b) => a.der.length - b.der.length || a.der.compare(b.der))
    .map(({ value }) => value);
}

/** What Kubernetes' signer copies from a requested subject. That excludes a UID, and every common name but the last. */
export function copiedAttributes({ attributes }: Subject): Rdns {
  return Object.values(ATTRIBUTES).flatMap((oid) => {
    const all = attributes.get(oid) ?? [];
    const values = oid === ATTRIBUTES.CN || oid === ATTRIBUTES.serialNumber ? all.slice(-1).filter(Boolean) : all;
    return values.length === 0 ? [] : [{ [oid]: inSetOrder(values) }];
  });
}
