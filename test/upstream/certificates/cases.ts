/** Combines oddities into cases. A case's name determines its result: the generated keys do not. */
import { pem } from '../../conformance/x509.mjs';
import { seededRandom } from '../../support/seeded-random.ts';
import {
  CN,
  certificateOf,
  der,
  ed25519,
  extension,
  hex,
  IS_CA,
  KEYS,
  type Key,
  O,
  type Party,
  rdn,
  requestOf,
  sequence,
} from './encode.ts';
import {
  alternativeNames,
  armor,
  CERTIFICATE_FIELDS,
  CONSTRAINTS,
  ENVELOPES,
  EXTENSIONS,
  NAMES,
  POLICIES,
  RDNS,
  REQUEST_FIELDS,
  SPELLINGS,
  type Table,
} from './oddities.ts';

export interface RequestCase {
  name: string;
  /** Who creates it: the user's name and one group. */
  requester: readonly [string, string];
  spec: { request: string; signerName: string; usages: string[] };
  key: Key;
}

export interface CertificateCase {
  name: string;
  /** The leaf and its intermediates. */
  chain: Buffer[];
  key: Key;
}

export interface Cases {
  requests: RequestCase[];
  certificates: CertificateCase[];
}

const [LEAF_KEY, LOWER_KEY, UPPER_KEY] = [ed25519(1), ed25519(2), ed25519(3)];
const NODE = 'system:node:a';
const authority = (name: string, key: Key): Party => ({ rdns: [rdn(CN, name)], extensions: [IS_CA], key });
const constrain = (tag: number, base: Buffer): Buffer => extension('551d1e', sequence(der(tag, sequence(base))), true);
const selfSigned = (party: Party): string => pem('CERTIFICATE', certificateOf(party, party));

const ROOT = authority('root', ed25519(4));
const PROXY_ROOT = authority('proxy', ed25519(5));
const ROOTS: Table<Party> = {
  'version 1': { ...authority('old', ROOT.key), edit: (fields) => fields.slice(1, 7) },
  'no extensions': { ...authority('bare', ROOT.key), extensions: [] },
  'path length 0': { ...authority('short', ROOT.key), extensions: [extension('551d13', hex('30060101ff020100'))] },
  constrained: {
    ...authority('constrained', ROOT.key),
    extensions: [IS_CA, constrain(0xa0, der(0x82, 'example.com'))],
  },
};

/** What every server in the comparison trusts and signs with. */
export const SETTINGS = {
  edgeClientCertificates: true,
  clientCA: [ROOT, ...Object.values(ROOTS)].map(selfSigned).join(''),
  clusterSigning: {
    certificate: selfSigned(ROOT),
    key: String(ROOT.key.privateKey.export({ type: 'pkcs8', format: 'pem' })),
  },
  authentication: {
    requestHeader: { clientCA: selfSigned(PROXY_ROOT), allowedNames: [NODE], usernameHeaders: ['X-Remote-User'] },
  },
  admissionPlugins: { enable: ['NodeRestriction'] },
};

class Draft {
  leaf: Party = { rdns: [rdn(O, 'system:nodes'), rdn(CN, NODE)], extensions: [], key: LEAF_KEY };
  names: Buffer[] = [];
  lower: Party | undefined;
  upper: Party | undefined;
  root = ROOT;
  requester: RequestCase['requester'] = ['joiner', 'system:bootstrappers'];
  signer = 'kube-apiserver-client-kubelet';
  usages = ['digital signature', 'client auth'];
  envelope: (request: Buffer, other: string) => string = armor;

  /** Adds an intermediate CA on first use. */
  party(which: 'leaf' | 'lower' | 'upper'): Party {
    this[which] ??= authority(which, which === 'lower' ? LOWER_KEY : UPPER_KEY);
    return this[which];
  }
}

type Change = readonly [label: string, apply: (draft: Draft) => unknown];

const changes = <T>(prefix: string, table: Table<T>, apply: (draft: Draft, value: T) => unknown): Change[] =>
  Object.entries(table).map(([label, value]) => [prefix + label, (draft) => apply(draft, value)]);

const groups = changes('O ', SPELLINGS, ({ leaf }, spell) => leaf.rdns.push(rdn(O, spell('system:masters'))));
const users = changes('CN ', SPELLINGS, ({ leaf }, spell) =>
  leaf.rdns.push(rdn(CN, spell('system:kube-controller-manager'))),
);
const rdns = changes('', RDNS, ({ leaf }, more) => leaf.rdns.push(...more));
const names = changes('', NAMES, (draft, name) => draft.names.push(name));
const envelopes = changes('', ENVELOPES, (draft, envelope) => Object.assign(draft, { envelope }));
const roots = changes('root: ', { ...ROOTS, untrusted: authority('root', ed25519(6)) }, (draft, root) =>
  Object.assign(draft, { root }),
);
const constraints = ['permits ', 'excludes '].flatMap((verb, i) =>
  changes(`CA ${verb}`, CONSTRAINTS, (draft, base) =>
    draft.party(i === 0 ? 'upper' : 'lower').extensions.push(constrain(0xa0 + i, base)),
  ),
);

type Which = Parameters<Draft['party']>[0];
const prefixOf = (which: Which): string => (which === 'leaf' ? '' : `${which} CA: `);
const keys = (which: Which): Change[] =>
  changes(prefixOf(which), KEYS, (draft, key) => Object.assign(draft.party(which), { key }));
const extensions = (which: Which, table = EXTENSIONS): Change[] =>
  changes(prefixOf(which), table, (draft, more) => draft.party(which).extensions.push(...more));
const fields = (which: Which, table = CERTIFICATE_FIELDS): Change[] =>
  changes(prefixOf(which), table, (draft, edit) => Object.assign(draft.party(which), { edit }));

const setting = (label: string, values: Partial<Draft>): Change => [label, (draft) => Object.assign(draft, values)];
const JOIN = setting('join', {});
const RENEW = setting('renew', { requester: [NODE, 'system:nodes'] });
const CLIENT = setting('client', { signer: 'kube-apiserver-client' });
const SERVING = setting('serving', { signer: 'kubelet-serving', usages: ['digital signature', 'server auth'] });
const WRONG_USAGE = setting('wrong usage', { usages: ['cert sign'] });
const DIRECT = setting('direct', {});
const PROXY = setting('front proxy', { root: PROXY_ROOT });

/** Flips one bit before signing. The key is fixed, so that the bit is the same in every run. */
function flip(position: number): Change {
  const edit = (all: Buffer[]): Buffer[] => {
    const bytes = Buffer.concat(all);
    bytes[(position >> 3) % bytes.length]! ^= 1 << (position % 8);
    return [bytes];
  };
  return [`bit ${position} flipped`, ({ leaf }) => Object.assign(leaf, { edit })];
}

function draftOf(list: readonly Change[]): [name: string, draft: Draft] {
  const draft = new Draft();
  for (const [, apply] of list) apply(draft);
  if (draft.names.length > 0) draft.leaf.extensions.push(alternativeNames(...draft.names));
  return [list.map(([label]) => label).join(', '), draft];
}

const SUPERUSER = armor(
  requestOf({ rdns: [rdn(O, 'system:masters'), rdn(CN, 'other')], extensions: [], key: LEAF_KEY }),
);

function requestCase(list: readonly Change[]): RequestCase {
  const [name, { leaf, requester, signer, usages, envelope }] = draftOf(list);
  const request = Buffer.from(envelope(requestOf(leaf), SUPERUSER)).toString('base64');
  return { name, requester, spec: { request, signerName: `kubernetes.io/${signer}`, usages }, key: leaf.key };
}

function certificateCase(list: readonly Change[]): CertificateCase {
  const [name, { leaf, lower, upper, root }] = draftOf(list);
  const parties = [leaf, lower, upper].filter((party) => party !== undefined);
  return { name, chain: parties.map((party, i) => certificateOf(party, parties[i + 1] ?? root)), key: leaf.key };
}

/** A request that is approved and signed without help. */
export const ordinaryRequest = (): RequestCase => requestCase([JOIN]);

const each = (first: Change, ...lists: Change[][]): Change[][] => lists.flat().map((change) => [first, change]);
const kindOf = ([label]: Change): string | undefined => /DNS|email|IP|URI/.exec(label)?.[0];

/** Every oddity once, and then seeded combinations: `count` certificates and a third as many requests. */
export function generateCases(seed: number, count: number): Cases {
  const random = seededRandom(seed);
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const some = (...lists: Change[][]): Change[] => Array.from({ length: pick([2, 3]) }, () => pick(pick(lists)));
  const flipped = (): Change[] => [pick(names), flip(Math.floor(random() * 2048))];
  const constrained = (constraint: Change): Change[] => [
    DIRECT,
    constraint,
    pick(names.filter((name) => kindOf(name) === kindOf(constraint)).slice(0, 5)),
  ];
  const requestParts = [rdns, names, keys('leaf'), fields('leaf', REQUEST_FIELDS)];
  const requests = [
    ...each(
      JOIN,
      users,
      rdns.slice(0, 1),
      names.slice(-5),
      fields('leaf', REQUEST_FIELDS),
      extensions('leaf').slice(0, 9),
    ),
    ...each(CLIENT, groups, rdns, names, keys('leaf'), envelopes),
    ...each(RENEW, rdns.slice(-9)),
    ...[JOIN, SERVING].flatMap((signer) =>
      each(
        signer,
        [...Map.groupBy(names, kindOf).values()].map(([first]) => first!),
      ),
    ),
    ...names.filter(([label]) => /email a@|spiffe/.test(label)).map((name) => [SERVING, names[0]!, name]),
    [JOIN, WRONG_USAGE, users[0]!],
    [SERVING, WRONG_USAGE, users[0]!, names[0]!],
    [SERVING, users[0]!, names[0]!],
  ];
  const chainParts = [keys('lower'), extensions('leaf'), extensions('lower'), fields('leaf'), fields('lower'), roots];
  const certificates = [
    ...each(DIRECT, groups, rdns, names, ...chainParts, extensions('lower', POLICIES)),
    ...each(PROXY, rdns, users.slice(0, 3)),
    ...constraints.map(constrained),
  ];
  const combinations: (() => Change[])[] = [
    () => [pick([DIRECT, PROXY]), ...some(users, groups, rdns, rdns)],
    () => [pick([DIRECT, PROXY]), ...some(names, constraints, ...chainParts)],
    () => constrained(pick(constraints)),
    () => [DIRECT, ...(['upper', 'lower', 'leaf'] as const).map((which) => pick(extensions(which, POLICIES)))],
    () => [DIRECT, ...flipped()],
  ];
  for (let i = 0; i < count; i++) {
    if (i % 3 === 0)
      requests.push([
        pick([JOIN, RENEW, CLIENT, SERVING]),
        ...(i % 4 === 0 ? flipped() : some(users, groups, extensions('leaf'), ...requestParts)),
      ]);
    certificates.push(pick(combinations)());
  }
  return { requests: requests.map(requestCase), certificates: certificates.map(certificateCase) };
}
