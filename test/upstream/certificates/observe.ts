/** Sends the cases to one server, and describes what became of each. */
import { createHash } from 'node:crypto';
import { DerReader, inside } from '../../../src/machinery/certificates/x509/der.ts';
import { firstDer } from '../../../src/util/pem-der.ts';
import { pem } from '../../conformance/x509.mjs';
import type { Tree } from '../../e2e/api.ts';
import { type Cases, type CertificateCase, ordinaryRequest, type RequestCase } from './cases.ts';
import { KEYS, type Key } from './encode.ts';

interface Reply {
  code: number;
  json: Tree;
}

export interface Target {
  /** As an administrator. */
  send(method: string, path: string, sent?: { body?: object; headers?: Record<string, string> }): Promise<Reply>;
  /** The user info for a client with this chain and {@link PROXY_HEADERS}. Undefined if it is rejected. */
  identify(chain: Buffer[], key: Key): Promise<Tree>;
  /** Lets the controllers work for a while. */
  wait(): Promise<void>;
}

/** By the name of the case. */
export type Results = Record<string, string>;

export const PROXY_HEADERS = { 'X-Remote-User': 'proxied' };
/** The arguments of `generateCases` for testdata/reference.json. */
export const SAMPLE = [1, 150] as const;

const PATH = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const MAX_WAITS = 60;

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

async function must(reply: Promise<Reply>): Promise<Tree> {
  const { code, json } = await reply;
  if (code >= 300) throw new Error(`${code}: ${json?.message}`);
  return json;
}

/** Without the object's name, the echoed value, and Go's field options, which can hold a pointer. */
const describe = ({ code, json }: Reply): string =>
  code < 300
    ? 'accepted'
    : `${code} ${json.message
        .replace(/^.*? is (forbidden|invalid): /, '')
        .replace(/Invalid value: "[^"]*": /, '')
        .replace(/\{optional:[^}]*\} /, '')}`;

async function identity(target: Target, chain: Buffer[], key: Key): Promise<string> {
  // TLS has no signature scheme for this curve, and nobody has the private key of a changed public key.
  if (key === KEYS['P-224'] || !chain[0]!.includes(key.spki)) return 'not usable for TLS';
  const user = await target.identify(chain, key);
  if (user === undefined) return 'rejected';
  const extra = Object.values(user.extra ?? {})
    .join()
    .replace(sha256(chain[0]!), 'leaf');
  return JSON.stringify([user.username, user.uid ?? '', user.groups, extra]).replaceAll('"', "'");
}

/** What kubeadm grants to bootstrap tokens and nodes, and a SelfSubjectReview for everyone. */
async function grantRoles(target: Target): Promise<void> {
  const approval = 'system:certificates.k8s.io:certificatesigningrequests';
  for (const [role, group] of [
    ['system:node-bootstrapper', 'system:authenticated'],
    ['system:basic-user', 'system:unauthenticated'],
    ['system:basic-user', 'system:nodes'],
    [`${approval}:nodeclient`, 'system:bootstrappers'],
    [`${approval}:selfnodeclient`, 'system:nodes'],
  ]) {
    const body = {
      metadata: { generateName: 'a' },
      roleRef: { kind: 'ClusterRole', name: role },
      subjects: [{ kind: 'Group', name: group }],
    };
    await must(target.send('POST', '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', { body }));
  }
  await target.wait();
}

function create(target: Target, name: string, { spec, requester: [user, group] }: RequestCase): Promise<Reply> {
  const headers = { 'impersonate-user': user, 'impersonate-group': group };
  return target.send('POST', PATH, { body: { metadata: { name }, spec }, headers });
}

/** The requests, once the one named `last` and all approved ones are finished, and nothing else changes. */
async function settled(target: Target): Promise<Tree[]> {
  const isFinished = ({ metadata, status }: Tree): boolean =>
    status.certificate || (status.conditions ? status.conditions.at(-1).type === 'Failed' : metadata.name !== 'last');
  let before = '';
  for (let waits = 0; waits < MAX_WAITS; waits++) {
    await target.wait();
    const { items } = await must(target.send('GET', PATH));
    if (items.every(isFinished) && JSON.stringify(items) === before) return items;
    before = JSON.stringify(items);
  }
  throw new Error('the controllers did not finish every approved request');
}

async function describeStatus(target: Target, { conditions, certificate }: Tree, key: Key): Promise<string> {
  const steps = conditions.map(({ type, message }: Tree) => message || type);
  if (certificate === undefined) return steps.join(' | ');
  const der = Buffer.from(firstDer(atob(certificate)));
  const [subject, spki, extensions] = [...inside(new DerReader(der).sequence().read()).items()].slice(5);
  const digests = [subject!, extensions!].map(({ raw }) => sha256(raw).slice(0, 8));
  const content = `subject ${digests[0]}, extensions ${digests[1]}, ${spki!.raw.equals(key.spki) ? 'same' : 'other'} key`;
  return [...steps, content, await identity(target, [der], key)].join(' | ');
}

/** An administrator approves whatever the controller does not. */
async function observeRequests(target: Target, cases: readonly RequestCase[]): Promise<Results> {
  await grantRoles(target);
  const results: Results = {};
  for (const [i, one] of cases.entries()) results[one.name] = describe(await create(target, String(i), one));
  await must(create(target, 'last', ordinaryRequest()));
  for (const request of await settled(target)) {
    if (request.status.conditions !== undefined) continue;
    const body = { ...request, status: { conditions: [{ type: 'Approved', status: 'True' }] } };
    await must(target.send('PUT', `${PATH}/${request.metadata.name}/approval`, { body }));
  }
  for (const { metadata, status } of await settled(target)) {
    const one = cases[Number(metadata.name)];
    if (one !== undefined) results[one.name] = await describeStatus(target, status, one.key);
  }
  return results;
}

/** Each chain is also offered as `status.certificate`, which shows why it does not parse. */
async function observeCertificates(target: Target, cases: readonly CertificateCase[]): Promise<Results> {
  const ordinary = ordinaryRequest();
  const holder = await must(
    create(target, 'holder', { ...ordinary, spec: { ...ordinary.spec, signerName: 'example.com/a' } }),
  );
  const results: Results = {};
  for (const { name, chain, key } of cases) {
    const body = { ...holder, status: { certificate: btoa(chain.map((der) => pem('CERTIFICATE', der)).join('')) } };
    const reply = await target.send('PUT', `${PATH}/holder/status?dryRun=All`, { body });
    results[name] = `${describe(reply)} | ${await identity(target, chain, key)}`;
  }
  return results;
}

/** Needs a new cluster. */
export async function observe(target: Target, { requests, certificates }: Cases): Promise<Results> {
  return { ...(await observeRequests(target, requests)), ...(await observeCertificates(target, certificates)) };
}
