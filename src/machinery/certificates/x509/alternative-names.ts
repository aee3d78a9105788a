import { Buffer, isAscii } from 'node:buffer';
import { quote } from '../../status/status.ts';
import { DerReader, encode, fail, TAG, withMessage } from './der.ts';
import { normalizeUri, splitUri, uriSyntaxError } from './uri.ts';

export const ALTERNATIVE_NAMES = '2.5.29.17';

export type NameKind = 'DNS' | 'Email' | 'IP' | 'URI';

/** The kinds that Go keeps, by tag, in the order in which it writes them. It drops the others. */
export const NAME_KINDS: ReadonlyMap<number, NameKind> = new Map([
  [TAG.primitive + 2, 'DNS'],
  [TAG.primitive + 1, 'Email'],
  [TAG.primitive + 7, 'IP'],
  [TAG.primitive + 6, 'URI'],
]);

/** A value has one character for each of its bytes, also an IP address. */
export type AlternativeNames = Record<NameKind, string[]>;

const FIELD_NAMES = { DNS: 'dNSName', Email: 'rfc822Name', URI: 'uniformResourceIdentifier' };
export const IPV4_MAPPED = `${'\0'.repeat(10)}\xff\xff`;

export const noNames = (): AlternativeNames => ({ DNS: [], Email: [], IP: [], URI: [] });

export const countNames = ({ DNS, Email, IP, URI }: AlternativeNames): number =>
  DNS.length + Email.length + IP.length + URI.length;

/** Visible ASCII without an empty label, or empty. */
export const isDomain = (name: string): boolean => !/[^!-~]|^\.|\.\.|\.$/.test(name);

function readName(kind: NameKind, bytes: Buffer): string {
  const text = bytes.toString('latin1');
  if (kind === 'IP')
    return [4, 16].includes(text.length) ? text : fail(`x509: cannot parse IP address of length ${text.length}`);
  if (!isAscii(bytes)) fail(`x509: SAN ${FIELD_NAMES[kind]} is malformed`);
  if (kind !== 'URI') return text;
  const error = uriSyntaxError(text) ?? (isDomain(splitUri(text).host ?? '') ? undefined : 'invalid domain');
  return error === undefined ? text : fail(`x509: cannot parse URI ${quote(text)}: ${error}`);
}

export function parseAlternativeNames(extension: Buffer): AlternativeNames {
  const names = noNames();
  const list = withMessage('x509: invalid subject alternative names', () => new DerReader(extension).sequence());
  while (!list.done) {
    const { tag, content } = withMessage('x509: invalid subject alternative name', () => list.readShortTagged());
    const kind = NAME_KINDS.get(tag);
    if (kind !== undefined) names[kind].push(readName(kind, content));
  }
  return names;
}

export function encodeAlternativeNames(names: AlternativeNames): Buffer<ArrayBuffer> {
  const IP = names.IP.map((address) => (address.startsWith(IPV4_MAPPED) ? address.slice(-4) : address));
  const normalized = { ...names, IP, URI: names.URI.map(normalizeUri) };
  return encode(
    TAG.sequence,
    [...NAME_KINDS].flatMap(([tag, kind]) =>
      normalized[kind].map((name) => encode(tag, [Buffer.from(name, 'latin1')])),
    ),
  );
}
