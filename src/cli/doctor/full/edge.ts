/** Checks what the edge does to requests and responses, by means of the Worker's probe route. */
import { text } from 'node:stream/consumers';
import {
  EDGE_PROBE_PATH,
  type EdgeReport,
  MAX_HEADER_BYTES,
  MAX_URL_BYTES,
  PROBE_HEADER,
  PROBED_STATUSES,
  probePage,
} from '../../../protocol/edge.ts';
import { BlockedError, type Client, ignoreStatus, RequestError, type TransferOptions } from '../../shared/client.ts';
import { clusterUrl } from '../../shared/target.ts';
import type { Outcome } from '../result.ts';
import { CONFIG_MAPS, type FullCheck, type TemporaryCluster } from './temporary-cluster.ts';

/** Left for the rest of a request, and for the headers that Cloudflare adds. */
const SPARE_URL_BYTES = 512;
const SPARE_HEADER_BYTES = 16 << 10;
/** Some proxies limit each header. */
const HEADER_BYTES = 7_000;
/** What a ConfigMap's data and annotations may hold. */
const [DATA_BYTES, ANNOTATION_BYTES] = [1_040_000, 260_000];

export const USER_AGENTS: readonly string[] = [
  'kubectl/v1.36.0 (linux/amd64) kubernetes/0000000',
  'Go-http-client/2.0',
  'OpenAPI-Generator/35.0.0/python',
  'Python-urllib/3.13',
  'okhttp/4.12.0',
  'node-fetch',
  'curl/8.10.0',
];
export const CHANGED_STATUS = "remove the zone's rule or custom error page for this status";

/** Only an Enterprise zone can turn Cloudflare's own pages off, so this is no failure. Clients act on the status. */
export const replacedBodies = (statuses: readonly string[]): Outcome => ({
  skipped: `the zone replaces the body of a ${statuses.join(' and a ')}, as Cloudflare may. Clients get the status without its cause`,
});

/** The operator's client of the whole deployment. */
export const workerOf = ({ system }: TemporaryCluster): Client =>
  system.at(clusterUrl(system.target.server, 'default'));

async function probe(cluster: TemporaryCluster, query = '', headers?: TransferOptions['headers']): Promise<EdgeReport> {
  const options = { headers: headers ?? {}, signal: cluster.options.signal };
  return JSON.parse(await text((await workerOf(cluster).transfer('GET', EDGE_PROBE_PATH + query, options)).body));
}

/** Skips the check where there is no edge, or no probe route. */
export const onEdge =
  <T = Outcome>(check: (cluster: TemporaryCluster, report: EdgeReport) => Promise<T>) =>
  async (cluster: TemporaryCluster): Promise<T | { skipped: string }> => {
    const report = await probe(cluster).catch(ignoreStatus(401, 403, 404));
    if (report === undefined) return { skipped: "this needs the operator's credentials, and a Worker of this release" };
    if (cluster.options.isLocal || !report.hasPassedEdge) return { skipped: 'no edge is in front of a local server' };
    return check(cluster, report);
  };

/** Resolves to an error of this class, or to undefined on success. Other errors pass. */
export const caught = <E>(type: new (...args: never[]) => E, work: Promise<unknown>): Promise<E | undefined> =>
  work.then(
    () => undefined,
    (error: unknown) => (error instanceof type ? error : Promise.reject(error)),
  );

/** The error of a request that was turned away, or undefined. */
const rejectionOf = (request: Promise<unknown>): Promise<RequestError | undefined> => caught(RequestError, request);

export const encodings: FullCheck = onEdge(async (cluster) => {
  const sent = 'gzip';
  const { acceptEncoding, clientAcceptEncoding } = await probe(cluster, '', { 'accept-encoding': sent });
  cluster.observe('Accept-Encoding in the Worker', 'br, gzip', acceptEncoding ?? 'none');
  cluster.observe('cf.clientAcceptEncoding', sent, clientAcceptEncoding ?? 'none');
  // A watch is marked no-transform, and has gzip exactly if the client accepts it.
  const watch = `${CONFIG_MAPS}?watch=true&timeoutSeconds=1`;
  const codingFor = async (accepted: string): Promise<string> => {
    const options = { headers: { 'accept-encoding': accepted }, signal: cluster.options.signal };
    const { headers, body } = await cluster.client.transfer('GET', watch, options);
    body.destroy();
    return headers['content-encoding'] ?? 'identity';
  };
  const received = [await codingFor('identity'), await codingFor(sent)];
  cluster.observe('encodings of a no-transform stream', `identity, ${sent}`, received.join(', '));
  if (clientAcceptEncoding !== sent)
    throw new Error(
      'the Worker cannot tell which encodings a client accepts, so nothing is compressed and quiet logs are not kept open: look for a proxy or rule that changes Accept-Encoding',
    );
  if (received.join() !== `identity,${sent}`)
    throw new Error('the encoding of a stream was changed on the way: remove the compression rules for this host');
  return 'the Worker knows what the client accepts, and streams arrive as they were sent';
});

export const requestLimits: FullCheck = onEdge(async (cluster, { clockAdvanceMs }) => {
  const [urlBytes, headerBytes] = [MAX_URL_BYTES - SPARE_URL_BYTES, MAX_HEADER_BYTES - SPARE_HEADER_BYTES];
  const headers = Array.from({ length: Math.floor(headerBytes / HEADER_BYTES) }, (_, index) => [
    `${PROBE_HEADER}-${index}`,
    'x'.repeat(HEADER_BYTES),
  ]);
  const sizes: [subject: string, assumed: number, sent: number, send: () => Promise<unknown>][] = [
    ['URL', MAX_URL_BYTES, urlBytes, () => probe(cluster, `?padding=${'x'.repeat(urlBytes)}`)],
    ['headers', MAX_HEADER_BYTES, headers.length * HEADER_BYTES, () => probe(cluster, '', Object.fromEntries(headers))],
    ['stored row', 2_000_000, DATA_BYTES + ANNOTATION_BYTES, () => storeLargeObject(cluster)],
  ];
  const failures: string[] = [];
  for (const [subject, assumed, sent, send] of sizes) {
    const rejection = await rejectionOf(send());
    cluster.observe(`largest ${subject}`, `${assumed} bytes`, `${rejection ? 'below' : 'at least'} ${sent} bytes`);
    if (rejection !== undefined) failures.push(`${subject} of ${sent} bytes (${rejection.message})`);
  }
  const { probeHeader } = await probe(cluster, '', { [PROBE_HEADER]: ['a', 'b'] });
  cluster.observe('a repeated header', 'a, b', probeHeader ?? 'none');
  // Gunwale works with either clock.
  cluster.observe('clock during computation', '0 ms', `${clockAdvanceMs} ms`);
  if (probeHeader?.replace(' ', '') !== 'a,b') failures.push('a repeated header');
  if (failures.length > 0)
    throw new Error(`these did not arrive: ${failures.join('; ')}. Look for a limit in the zone's rules or in a proxy`);
  return 'a long URL, large and repeated headers and a large object arrived';
});

async function storeLargeObject({ client }: TemporaryCluster): Promise<void> {
  const metadata = { name: 'large', annotations: { padding: 'x'.repeat(ANNOTATION_BYTES) } };
  await client.text('POST', CONFIG_MAPS, { metadata, data: { padding: 'x'.repeat(DATA_BYTES) } });
  await client.text('DELETE', `${CONFIG_MAPS}/large`);
}

/** A write whose outcome is unknown gets a 504, whose body says so. */
export const errorPages: FullCheck = onEdge(async (cluster) => {
  const replaced: string[] = [];
  for (const status of PROBED_STATUSES) {
    const rejection = await rejectionOf(probe(cluster, `?status=${status}`));
    if (rejection?.status !== Number(status)) {
      cluster.observe(`status ${status}`, 'kept', 'changed');
      throw new Error(`a ${status} arrived as "${rejection?.message ?? 'a success'}": ${CHANGED_STATUS}`);
    }
    const isKept = rejection.message === `${status}: ${probePage(status)}`;
    cluster.observe(`body of a ${status}`, 'kept', isKept ? 'kept' : 'replaced');
    if (!isKept) replaced.push(status);
  }
  if (replaced.length > 0) return replacedBodies(replaced);
  return `a ${PROBED_STATUSES.join(' and a ')} kept their bodies`;
});

export const userAgents: FullCheck = onEdge(async (cluster) => {
  const blocked = new Map<string, BlockedError>();
  for (const agent of USER_AGENTS) {
    const rejection = await rejectionOf(probe(cluster, '', { 'user-agent': agent }));
    if (rejection instanceof BlockedError) blocked.set(agent, rejection);
    else if (rejection !== undefined) throw new Error(`a request as ${agent} failed (${rejection.message})`);
  }
  const names = [...blocked.keys()].map((agent) => agent.split('/')[0]).join(', ');
  cluster.observe('blocked user agents', 'none', names || 'none');
  const [first] = blocked.values();
  if (first === undefined) return `${USER_AGENTS.length} clients' user agents were admitted`;
  if (new URL(cluster.system.target.server).hostname.endsWith('.workers.dev'))
    return {
      skipped: `workers.dev rejects ${names}, and has no setting for that: send another User-Agent, or use --domain`,
    };
  throw new Error(`as ${names}: ${first.message}`);
});
