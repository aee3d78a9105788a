/** Unusual requests and responses of real clients and servers. Header values have a character for each byte. */
import { gzipSync } from 'node:zlib';

type Fields = [name: string, value: string][];

export interface Exchange {
  method: string;
  target: string;
  sent: Fields;
  upload: Buffer | undefined;
  isChunked: boolean;
  statusLine: string;
  fields: Fields;
  body: Buffer;
  framing: 'length' | 'chunked' | 'close';
  newline: string;
  /** Before the final response. */
  interim: string;
}

/** Features of different groups combine. */
export type Feature = Partial<Exchange>;

const utf8 = (text: string) => Buffer.from(text).toString('latin1');
const bytes = (length: number) => Buffer.from(Array.from({ length }, (_, i) => (i * 31 + (i >> 8)) & 0xff));
const targets = (...all: string[]): Feature[] => all.map((target) => ({ target }));

export const PLAIN: Exchange = {
  method: 'GET',
  target: '/',
  sent: [],
  upload: undefined,
  isChunked: false,
  statusLine: 'HTTP/1.1 200 OK',
  fields: [],
  body: Buffer.from('body'),
  framing: 'length',
  newline: '\r\n',
  interim: '',
};

export const GROUPS: Feature[][] = [
  targets(
    '/a%2Fb/c%20d',
    '//double//slash/',
    '/caf%C3%A9/%E9',
    '/a;jsessionid=1/b;v=2',
    "/Items('a')/$value?$filter=Name%20eq%20'x'",
    '/search?q={a:[1]}&s=a|b^c`d\\e',
    '/{braces}/a^b/a|b/[0]',
    '/back\\slash',
    '/empty?',
    '/x?a=1&a=2&&=&%zz',
    '/.well-known/..data/a...b/',
    '/%7Euser/%2f%41',
    `/long?${'q'.repeat(7_000)}`,
    '/api',
    '/api/orders?page=2',
    '/API/Orders/',
    '/api/a%20b/%C3%A9%3F%25',
    '/api//a%2Fb+c:d@e,f=g',
    '/apiary',
  ),
  [
    { method: 'HEAD' },
    { method: 'OPTIONS' },
    { method: 'DELETE' },
    { method: 'GET', upload: Buffer.from('{"query":{}}') },
    { method: 'GET', upload: bytes(70_000), isChunked: true },
    { method: 'POST', upload: Buffer.alloc(0) },
    { method: 'POST', upload: bytes(900), isChunked: true },
    { method: 'PUT', upload: bytes(300_000) },
    { method: 'DELETE', upload: bytes(10) },
    ...['PATCH', 'PROPFIND', 'REPORT', 'MKCOL', 'LOCK', 'SEARCH'].map((method) => ({ method, upload: bytes(50) })),
  ],
  (
    [
      [['X-Name', utf8('résumé ✓')]],
      [['X_Api_Key', 'k']],
      [['X-Empty', '']],
      [['X-List', 'a,\t b, "c, d"']],
      [
        ['Accept', 'text/html'],
        ['Accept', '*/*'],
      ],
      [
        ['Impersonate-User', 'ann'],
        ['Authorization', 'Bearer of-the-application'],
      ],
      [['Cookie', `a="b c"; noequals; big=${'c'.repeat(12_000)}`]],
      [
        ['Range', 'bytes=0-1,5-6'],
        ['If-None-Match', 'W/"a"'],
      ],
      [['Content-Type', 'multipart/form-data; boundary="a=b"']],
      [['Content-Encoding', 'gzip']],
      [
        ['constructor', 'a'],
        ['__proto__', 'b'],
      ],
      Array.from({ length: 150 }, (_, i) => [`X-${i}`, 'v']),
    ] as Fields[]
  ).map((sent) => ({ sent })),
  [
    ...['201 Created', '207 Multi-Status', '299 ', '401 No', '418', '499 Closed', '502 Bad Gateway', '599 Odd'].map(
      (status) => ({
        statusLine: `HTTP/1.1 ${status}`,
      }),
    ),
    ...['204 No Content', '304 Not Modified'].map((status) => ({
      statusLine: `HTTP/1.1 ${status}`,
      body: Buffer.alloc(0),
      framing: 'close' as const,
    })),
    { statusLine: 'HTTP/1.0 200 OK', framing: 'close' },
    { framing: 'chunked', body: bytes(200_000) },
    { framing: 'close', body: bytes(70_000) },
    { body: Buffer.alloc(0) },
    { newline: '\n' },
  ],
  (
    [
      [
        ['X-Content-Type-Options', 'nosniff'],
        ['X-Content-Type-Options', 'nosniff'],
      ],
      [['Content-Disposition', utf8('attachment; filename="résumé 履歴書.pdf"')]],
      Array.from({ length: 5 }, (_, i) => ['Set-Cookie', `c${i}=${'v'.repeat(4_000)}; Path=/`]),
      [
        ['Set-Cookie', 'a=1; Expires=Wed, 21 Oct 2099 07:28:00 GMT'],
        ['set-cookie', 'a=2'],
      ],
      [
        ['WWW-Authenticate', 'Negotiate'],
        ['Link', '</a>; rel=preload'],
        ['Link', '</b>; rel=preload'],
      ],
      [['Location', utf8('/café?a=b c')]],
      [['Location', 'https://elsewhere.example/%7Ea/../b']],
      [['Content-Type', 'text/html;charset=ISO-8859-1']],
      [['X-Empty', '']],
      [['X_Under', 'a\tb']],
      [['Content-Security-Policy', `script-src ${'https://a.example '.repeat(1_500)}'self'`]],
      [['Content-Encoding', 'zstd']],
      Array.from({ length: 300 }, (_, i) => [`X-${i}`, 'v']),
    ] as Fields[]
  ).map((fields) => ({ fields })),
];

const packed = { fields: [['Content-Encoding', 'gzip']] as Fields, body: gzipSync('packed') };

/** Alike, but only by themselves. */
export const SINGLES: Feature[] = [
  { ...packed, sent: [['Accept-Encoding', 'gzip']] },
  { statusLine: 'HTTP/1.1 206 Partial Content', fields: [['Content-Range', 'bytes 0-3/10']] },
];

const AMBIGUOUS = /^400 This path has a "\." or "\.\." segment/;
const invalid = (cause: string) =>
  new RegExp(`^502 The response of the application's pod cannot be passed on: ${cause}`);

/** What differs from nginx. The pattern matches the status and text, a line feed, and the JSON of both sides' headers. */
export const DIFFERENCES: [reason: string, feature: Feature, outcome: RegExp][] = [
  ['the pod gets the path that was matched', { target: '/a/../b/%2e/c' }, /"target":"\/b\/c"/],
  ['servers disagree on an escaped slash beside dots', { target: '/admin/users%2F..%2F..%2Fpublic' }, AMBIGUOUS],
  ['Tomcat reads `..;` as `..`', { target: '/public/..;/admin' }, AMBIGUOUS],
  ['Windows and URL parsers split at a backslash', { target: '/public\\..\\admin' }, AMBIGUOUS],
  ['a response to HEAD cannot follow an upload in the tunnel', { method: 'HEAD', upload: bytes(5) }, /^400 /],
  ['CGI reads it as X-Forwarded-For', { sent: [['X_Forwarded_For', '192.0.2.9']] }, /^200(?!.*192\.0\.2\.9)/s],
  ['CGI reads it as HTTP_PROXY', { sent: [['Proxy', 'http://192.0.2.9']] }, /^200(?!.*192\.0\.2\.9)/s],
  ['applications share a domain', { fields: [['Set-Cookie', 'a=1; Domain=localhost']] }, /"set-cookie":\["a=1"\]/],
  ['applications share a domain', { fields: [['Clear-Site-Data', '"*"']] }, /^200(?!.*clear-site-data)/s],
  ["a Worker's headers are UTF-8", { fields: [['X-Name', 'caf\xe9']] }, new RegExp(utf8('"café"'))],
  ["a Worker's headers are UTF-8", { sent: [['X-Name', 'caf\xe9']] }, /"x-name":\["caf(?!\xe9")/],
  ['Cloudflare decodes what the visitor does not accept, so the edge does too', packed, /^200 packed/],
  ['a Worker responds only with 200 to 599', { statusLine: 'HTTP/1.1 999 Denied' }, invalid('its status 999')],
  [
    'a head must fit a message of the tunnel',
    { fields: [['X-Large', 'v'.repeat(70_000)]] },
    invalid('its headers exceed 64 KiB'),
  ],
  ['a Worker cannot send it', { fields: [['X-Control', 'a\x01b']] }, invalid('one of its headers')],
  ['nginx passes HTTP/0.9 on', { statusLine: 'SSH-2.0-OpenSSH' }, invalid('it is not HTTP/1')],
  [
    'nginx passes it on',
    {
      statusLine: 'HTTP/1.1 101 Switching',
      fields: [
        ['Upgrade', 'tcp'],
        ['Connection', 'Upgrade'],
      ],
    },
    invalid('it switches'),
  ],
  ['nginx rejects folded lines', { fields: [['X-Folded', 'a\r\n b']] }, /"x-folded":\["a +b"\]/],
  ['a Worker sends no interim response', { interim: 'HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n' }, /^200 body/],
  [
    'workerd rejects `"<>`, so the local proxy escapes them',
    { target: '/a`?q="<b>"' },
    /a%60\?q=%22%3Cb%3E%22|^400 invalid URI/,
  ],
  ['workerd knows a fixed list of methods', { method: 'MKCALENDAR' }, /^501 /],
];
