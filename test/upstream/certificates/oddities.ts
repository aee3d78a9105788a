/** Unusual parts of requests and certificates, by label. */
import { pem } from '../../conformance/x509.mjs';
import {
  attribute,
  type Bytes,
  CN,
  der,
  extension,
  extensionRequest,
  hex,
  IS_CA,
  NULL,
  O,
  oid,
  rdn,
  sequence,
  set,
  UID,
} from './encode.ts';

export type Table<T> = Readonly<Record<string, T>>;

const bmp = (text: string): Buffer => der(30, Buffer.from(text, 'utf16le').swap16());

/** Ways to write a value. */
export const SPELLINGS: Table<(text: string) => Bytes> = {
  plain: (text) => text,
  empty: () => '',
  quoted: (text) => `"${text}"`,
  'quoted after a node prefix': (text) => `system:node:"${text}"`,
  'with a backslash': (text) => text.replace(':', '\\:'),
  'as hex': (text) => `#${der(12, text).toString('hex')}`,
  'after a comma': (text) => `a,O=${text}+CN=${text}`,
  'with spaces': (text) => ` ${text} `,
  'with a newline': (text) => `a\nO=${text}`,
  'with a BOM': (text) => `\ufeff${text}`,
  'with a NUL': (text) => `${text}\0`,
  'with an emoji': (text) => `${text}é😀`,
  'overlong UTF-8': (text) => der(12, hex('c1b3'), text.slice(1)),
  'UTF-8 with a surrogate': (text) => der(12, text, hex('eda080')),
  printable: (text) => der(19, text),
  'printable with * and &': (text) => der(19, text, '*&'),
  'printable with @': (text) => der(19, text, '@'),
  IA5: (text) => der(22, text),
  'IA5 with a high bit': (text) => der(22, hex('f3'), text.slice(1)),
  T61: (text) => der(20, text, hex('80e9')),
  numeric: () => der(18, '1 2'),
  'numeric with letters': (text) => der(18, text),
  BMP: bmp,
  'BMP with a NUL': (text) => bmp(`${text}\0`),
  'BMP with two NULs': (text) => bmp(`${text}\0\0`),
  'BMP with a BOM': (text) => bmp(`\ufeff${text}`),
  'BMP with surrogates': (text) => bmp(`${text}😀`),
  'BMP of odd length': () => der(30, 'abc'),
  universal: (text) => der(28, text.replace(/./g, '\0\0\0$&')),
  visible: (text) => der(26, text),
  octets: (text) => der(4, text),
  constructed: (text) => der(0x2c, der(12, text)),
  'padded integer': () => hex('02020001'),
  'with a long length': (text) => Buffer.concat([Buffer.of(12, 0x81, text.length), Buffer.from(text)]),
  'followed by another value': (text) => Buffer.concat([der(12, 'a'), der(12, text)]),
};

/** What is appended to a subject. */
export const RDNS: Table<Buffer[]> = {
  'one UID': [rdn(UID, 'u')],
  'two UIDs': [rdn(UID, 'u'), rdn(UID, 'v')],
  'an empty UID': [rdn(UID, '')],
  'an LDAP UID': [rdn('0992268993f22c640101', 'u')],
  'an email address': [rdn('2a864886f70d010901', der(22, 'a@example.com'))],
  'every attribute twice': ['05', '0b', '11', '09', '07', '08', '06', '0c'].flatMap((id) =>
    ['b', 'a'].map((value) => rdn(`5504${id}`, value)),
  ),
  'unsorted groups': ['bb', 'c', 'a', '_', 'a', ''].map((group) => rdn(O, group)),
  'the nodes group again': [rdn(O, 'system:nodes')],
  'the authenticated group': [rdn(O, 'system:authenticated')],
  'the unauthenticated group': [rdn(O, 'system:unauthenticated')],
  'the anonymous user': [rdn(CN, 'system:anonymous')],
  'another node': [rdn(CN, 'system:node:b')],
  'two names in one RDN': [set(attribute(CN, 'system:kube-scheduler'), attribute(CN, 'system:node:a'))],
  'a name and a group in one RDN': [set(attribute(O, 'system:masters'), attribute(CN, 'b'))],
  'an empty RDN': [set()],
  'a sequence as RDN': [sequence(attribute(O, 'system:masters'))],
  'a padded OID': [rdn('5504800a', 'system:masters')],
  'an overflowing OID': [rdn('5504908080800a', 'system:masters')],
  'no value': [set(sequence(oid(O)))],
};

const named = (kind: string, tag: number, values: string[]): [string, Buffer][] =>
  values.map((value) => [`${kind} ${value}`, der(tag, kind === 'IP' ? hex(value) : value)]);
const DIRECTORY = der(0xa4, sequence(rdn(O, 'system:masters')));

export const NAMES: Table<Buffer> = Object.fromEntries([
  ...named('DNS', 0x82, [
    'example.com',
    'A.Example.com',
    'badexample.com',
    '*.example.com',
    'example.com.',
    '',
    'é',
    'a\0b',
  ]),
  ...named('email', 0x81, ['a@example.com', '"a"@EXAMPLE.com', 'b@a.example.com', 'a..b@example.com', 'a', 'é@a']),
  ...named('IP', 0x87, [
    'c0000201',
    'c6336401',
    `${'0'.repeat(20)}ffffc0000201`,
    `20010db8${'0'.repeat(24)}`,
    'c0000200ffffff00',
  ]),
  ...named('URI', 0x86, [
    'spiffe://example.com/a',
    'HTTPS://u@a.example.com:1/a b%41?c d#e f',
    'urn:a%',
    'a://192.0.2.1#',
    'a://[::1]',
  ]),
  ...named('URI', 0x86, ['a://b./', 'a://b:c', 'a://b/%zz', 'a://%41', 'a://b#%', 'a://b c@d', 'a://b[', ':', '']),
  ['a user principal name', der(0xa0, oid('2b060104018237140203'), der(0xa0, der(12, 'admin@example.com')))],
  ['a directory name', DIRECTORY],
  ['a registered id', der(0x88, hex('2a03'))],
  ['a constructed DNS name', der(0xa2, der(22, 'example.com'))],
  ['a truncated name', hex('8205')],
]);

export const CONSTRAINTS: Table<Buffer> = Object.fromEntries([
  ...named('DNS', 0x82, ['example.com', '.example.com', 'a.EXAMPLE.com', '', 'a..b']),
  ...named('email', 0x81, ['a@example.com', 'example.com', '@']),
  ...named('IP', 0x87, ['c0000200ffffff00', '0'.repeat(64), 'c0000200ff00ff00', 'c0000200']),
  ...named('URI', 0x86, ['example.com', '.example.com', '192.0.2.1']),
  ['a directory name', DIRECTORY],
]);

export const alternativeNames = (...names: Buffer[]): Buffer => extension('551d11', sequence(...names));
const DNS = alternativeNames(der(0x82, 'example.com'));
const usages = (...ids: string[]): Buffer => extension('551d25', sequence(...ids.map(oid)));

export const EXTENSIONS: Table<Buffer[]> = {
  'CA:TRUE': [IS_CA],
  'a negative path length': [extension('551d13', hex('30060101ff0201ff'))],
  'alternative names twice': [alternativeNames(), DNS],
  'no alternative names': [alternativeNames()],
  'critical names of an unknown kind': [extension('551d11', sequence(DIRECTORY), true)],
  'names that are no list': [extension('551d11', NULL)],
  'data after the names': [extension('551d11', hex('30003003820161'))],
  'an unknown extension': [extension('2a03', NULL)],
  'an unknown critical extension': [extension('2a03', NULL, true)],
  'a critical key identifier': [extension('551d0e', der(4, 'a'), true)],
  'a critical authority key identifier': [extension('551d23', sequence(), true)],
  'a wrong authority key identifier': [extension('551d23', sequence(der(0x80, 'a')))],
  'critical distribution points': [extension('551d1f', sequence(), true)],
  'malformed distribution points': [extension('551d1f', NULL)],
  'malformed authority information': [extension('2b06010505070101', NULL)],
  'empty name constraints': [extension('551d1e', sequence())],
  'client usage': [usages('2b06010505070302')],
  'server usage': [usages('2b06010505070301')],
  'any usage': [usages('551d2500')],
  'an unknown usage': [usages('2a03')],
  'no usages': [usages()],
  'a key for signatures': [extension('551d0f', hex('03020780'), true)],
  'a key for nothing': [extension('551d0f', hex('030100'), true)],
  'a malformed key usage': [extension('551d0f', NULL)],
};

const [A, B, ANY] = ['2a03', '2a04', '551d2000'];
const policies = (...ids: string[]): Buffer => extension('551d20', sequence(...ids.map((id) => sequence(oid(id)))));
const mapping = (from: string, to: string): Buffer => extension('551d21', sequence(sequence(oid(from), oid(to))));
const policyRules = (bytes: string): Buffer => extension('551d24', sequence(hex(bytes)), true);

export const POLICIES: Table<Buffer[]> = {
  'policy A': [policies(A)],
  'policy B': [policies(B)],
  'any policy': [policies(ANY)],
  'policy A twice': [policies(A, A)],
  'policy A required': [policies(A), policyRules('800100')],
  'any policy required': [policies(ANY), policyRules('800100')],
  'a policy required later': [policies(A), policyRules('800102')],
  'policy A mapped to B': [policies(A), mapping(A, B), policyRules('800100')],
  'any policy mapped': [policies(A), mapping(ANY, B)],
  'mapping inhibited': [policies(A), policyRules('800100810100')],
  'any policy inhibited': [policies(ANY), policyRules('800100'), extension('551d36', hex('020100'))],
};

type Edit = (fields: Buffer[]) => Buffer[];
const attributes =
  (...list: Buffer[]): Edit =>
  (fields) =>
    fields.with(3, der(0xa0, ...list));

export const REQUEST_FIELDS: Table<Edit> = {
  'version 6': (fields) => fields.with(0, hex('020105')),
  'no subject': (fields) => fields.with(1, sequence()),
  'a set as subject': (fields) => fields.with(1, set()),
  'no attributes': (fields) => fields.slice(0, 3),
  'an extra field': (fields) => [...fields, der(0xa0, extensionRequest(sequence(DNS)))],
  'names in a second attribute': attributes(extensionRequest(sequence()), extensionRequest(sequence(DNS))),
  'names in a second value': attributes(extensionRequest(sequence(), sequence(DNS))),
  'names in two attributes': attributes(extensionRequest(sequence(DNS)), extensionRequest(sequence(DNS))),
  "names in Microsoft's attribute": attributes(sequence(oid('2b06010401823702010e'), set(sequence(DNS)))),
  'malformed attributes': attributes(NULL, sequence(), extensionRequest(), extensionRequest(sequence(DNS), hex('05'))),
  'malformed extensions': attributes(extensionRequest(NULL)),
  'a BER boolean': attributes(extensionRequest(sequence(sequence(oid(A), hex('010101'), der(4))))),
};

const validity =
  (from: string, to: string): Edit =>
  (fields) =>
    fields.with(4, sequence(der(23, from), der(23, to)));

export const CERTIFICATE_FIELDS: Table<Edit> = {
  'version 1': (fields) => fields.slice(1),
  'version 4': (fields) => fields.with(0, hex('a003020103')),
  'no extensions': (fields) => fields.slice(0, 7),
  'a negative serial number': (fields) => fields.with(1, hex('0201ff')),
  'a padded serial number': (fields) => fields.with(1, hex('02020001')),
  'another inner algorithm': (fields) => fields.with(2, sequence(oid(A))),
  'an issuer of another string type': (fields) => fields.with(3, sequence(rdn(CN, der(19, 'root')))),
  expired: validity('500101000000Z', '210101000000Z'),
  'not yet valid': validity('490101000000Z', '491231000000Z'),
  'times with zones and without seconds': validity('2001010000Z', '491231000000+0100'),
  'February 30': validity('200230000000Z', '491231000000Z'),
  'no subject': (fields) => fields.with(5, sequence()),
};

export const armor = (request: Buffer): string => pem('CERTIFICATE REQUEST', request);

/** `other` is the PEM of a request for `system:masters`. */
export const ENVELOPES: Table<(request: Buffer, other: string) => string> = {
  'a flipped signature bit': (request) => armor(Buffer.from(request.with(-2, request.at(-2)! ^ 1))),
  'trailing data': (request) => armor(Buffer.concat([request, NULL])),
  truncated: (request) => armor(request.subarray(0, -1)),
  'indefinite length': (request) => armor(Buffer.from(request.with(1, 0x80))),
  'surrounding text': (request) => `a\n${armor(request)}b`,
  'CRLF and blanks': (request) => armor(request).replaceAll('\n', ' \t\r\n'),
  'no last newline': (request) => armor(request).trim(),
  headers: (request) => armor(request).replace('\n', '\na: b\n\n'),
  'the old label': (request) => pem('NEW CERTIFICATE REQUEST', request),
  'two blocks': (request, other) => armor(request) + other,
  'an empty first block': (request) => armor(hex('')) + armor(request),
  'another kind of first block': (request) => pem('A', NULL) + armor(request),
  'an indented first block': (request, other) => ` ${armor(request)}${other}`,
  'a BOM before the first block': (request, other) => `\ufeff${armor(request)}${other}`,
  'text after the first block': (request, other) => `${armor(request).trim()}a\n${other}`,
  'bad padding in the first block': (request, other) => armor(request).replace('\n-', '=\n-') + other,
  'a late header in the first block': (request, other) => armor(request).replace('\n', '\n\na: b\n') + other,
  'a block inside an END line': (request, other) => `\n-----END ${other}${armor(request)}`,
};
