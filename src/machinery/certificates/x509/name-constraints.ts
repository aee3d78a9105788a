/** Name constraints (RFC 5280, 4.2.1.10). As in Go, they apply to alternative names and not to the subject. */
import { Buffer } from 'node:buffer';
import { isIP } from 'node:net';
import { quote } from '../../status/status.ts';
import {
  type AlternativeNames,
  countNames,
  IPV4_MAPPED,
  isDomain,
  NAME_KINDS,
  type NameKind,
  noNames,
} from './alternative-names.ts';
import { DerReader, type Element, fail, inside, TAG, withMessage } from './der.ts';
import { splitUri } from './uri.ts';

/** An IP constraint is an address followed by its mask. Domains are in lower case. */
export interface NameConstraints {
  permitted: AlternativeNames;
  excluded: AlternativeNames;
  hasOtherKinds: boolean;
}

const MALFORMED = 'x509: invalid NameConstraints extension';
/** Bounds the product of a certificate's names and a CA's constraints. */
const MAX_COMPARISONS = 250_000;
/** Separates the two parts of a parsed mailbox, which can both contain `@` but are ASCII. */
const AT = '\uff20';

function parseMailbox(text: string): string | undefined {
  const [head, quoted, atoms] =
    /^(?:"((?:[^"\\\0\t\n\r]|\\[^\0\n\r])*)"|((?:[\w!#$%&'*+/=?^`{|}~.-]|\\.)+))@/s.exec(text) ?? [];
  const local = (quoted ?? atoms)?.replace(/\\(.)/gs, '$1');
  const domain = text.slice(head?.length);
  if (local === undefined || !isDomain(domain) || (atoms && /^\.|\.\.|\.$/.test(local))) return undefined;
  return local + AT + domain.toLowerCase();
}

function checkRange(range: Buffer): void {
  if (range.length !== 8 && range.length !== 32) fail(`x509: IP constraint contained value of length ${range.length}`);
  const mask = range.subarray(range.length / 2);
  const bits = Array.from(mask, (byte) => byte.toString(2).padStart(8, '0')).join('');
  if (bits.includes('01')) fail(`x509: IP constraint contained invalid mask ${mask.toString('hex')}`);
}

function parseConstraint(kind: NameKind, bytes: Buffer): string {
  const text = bytes.toString('latin1');
  if (kind === 'IP') {
    checkRange(bytes);
    return text;
  }
  const error = `x509: failed to parse ${{ DNS: 'dnsName', Email: 'rfc822Name', URI: 'URI' }[kind]} constraint ${quote(text)}`;
  if (Buffer.byteLength(text) > text.length) fail(error);
  if (kind === 'Email' && text.includes('@')) return parseMailbox(text) ?? fail(error);
  if (kind === 'URI' && isIP(text) !== 0) fail(`${error}: cannot be IP address`);
  return isDomain(text.replace(/^\.(?=.)/, '')) ? text.toLowerCase() : fail(error);
}

export function parseNameConstraints(extension: Buffer): NameConstraints {
  const bases = withMessage(MALFORMED, () => {
    const input = new DerReader(extension);
    const fields = input.sequence();
    const read = (tag: number): Element[] => {
      const list = fields.optional(tag);
      return list ? Array.from(inside(list).items(TAG.sequence), (subtree) => inside(subtree).readShortTagged()) : [];
    };
    const lists = { permitted: read(TAG.constructed), excluded: read(TAG.constructed + 1) };
    return input.done && fields.done ? lists : fail(MALFORMED);
  });
  if (bases.permitted.length + bases.excluded.length === 0) fail('x509: empty name constraints extension');
  const constraints = { permitted: noNames(), excluded: noNames(), hasOtherKinds: false };
  for (const list of ['permitted', 'excluded'] as const)
    for (const { tag, content } of bases[list]) {
      const kind = NAME_KINDS.get(tag);
      if (kind === undefined) constraints.hasOtherKinds = true;
      else constraints[list][kind].push(parseConstraint(kind, content));
    }
  return constraints;
}

/** What constraints are compared with. Undefined for a name that no constrained CA may issue. */
function comparable(kind: NameKind, name: string): string | undefined {
  if (kind === 'IP') return name;
  if (kind === 'Email') return parseMailbox(name);
  if (kind === 'DNS') return isDomain(name) ? name.toLowerCase() : undefined;
  const { host } = splitUri(name);
  if (!host || host.startsWith('[')) return undefined;
  const [domain = ''] = host.split(':');
  return isIP(domain) === 0 ? comparable('DNS', domain) : undefined;
}

const inRange = (address: string, range: string): boolean =>
  range.length === 2 * address.length &&
  range.startsWith(IPV4_MAPPED) === address.startsWith(IPV4_MAPPED) &&
  [...address].every(
    (byte, i) => ((byte.charCodeAt(0) ^ range.charCodeAt(i)) & range.charCodeAt(address.length + i)) === 0,
  );

const parentOf = (domain: string): string | undefined =>
  domain.includes('.') ? domain.slice(domain.indexOf('.')) : undefined;

function matches(kind: NameKind, name: string, constraint: string, isExclusion: boolean): boolean {
  if (kind === 'IP') return inRange(name, constraint);
  if (constraint.includes(AT)) return name === constraint;
  const domain = name.slice(name.indexOf(AT) + 1);
  if (constraint === '' || domain === constraint) return true;
  if (domain.endsWith(constraint.startsWith('.') ? constraint : `.${constraint}`)) return true;
  // A wildcard would cover the excluded name.
  return isExclusion && domain.startsWith('*') && domain.includes('.') && parentOf(domain) === parentOf(constraint);
}

export function permitsNames({ permitted, excluded }: NameConstraints, names: AlternativeNames): boolean {
  const count = countNames(permitted) + countNames(excluded);
  if (count === 0) return true;
  if (count * countNames(names) > MAX_COMPARISONS) return false;
  return [...NAME_KINDS.values()].every((kind) =>
    names[kind].every((text) => {
      const name = comparable(kind, text);
      if (name === undefined || excluded[kind].some((constraint) => matches(kind, name, constraint, true)))
        return false;
      return (
        permitted[kind].length === 0 || permitted[kind].some((constraint) => matches(kind, name, constraint, false))
      );
    }),
  );
}
