import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Release } from '../../../machinery/api/releases.ts';
import { BudgetedCache } from '../../../util/budgeted-cache.ts';
import type { AggregatedDocuments } from '../../aggregation/documents.ts';
import { defaultApis } from '../../config/served-apis.ts';
import { allowsGzip, isNotModified } from '../../request/compression.ts';
import { type Catalog, derived, type GroupVersionRows } from '../catalog.ts';
import { sha512 } from '../document.ts';
import type { DiscoveryRequest } from '../types.ts';
import { type Bodies, documentResponse } from './body.ts';
import { builtinFacts, builtinPaths, builtinTexts, pathsOf } from './builtin.ts';
import { customDefinitions, customPaths } from './custom.ts';
import { encodeInPieces } from './json-pieces.ts';
import { lazyUnion } from './lazy.ts';
import { mergeLazily } from './merged.ts';
import { closure, namedDefinitions, type Paths, type Specification } from './model.ts';
import { encodeV2, encodeV3 } from './protobuf.ts';
import { protobufPieces } from './protobuf-pieces.ts';
import { writeV2 } from './v2.ts';
import { withOwnKinds, writeV3 } from './v3.ts';

/** What the answers depend on. */
interface OpenApiRequest extends Pick<DiscoveryRequest, 'method' | 'signal' | 'headers' | 'cf' | 'query'> {
  info: { prefix: string };
  now: Date;
}

/** Raised whenever the writers change what they write for the same facts, so that clients fetch anew. */
const FORMAT = 1;
const YEAR_MS = 365 * 24 * 3600 * 1000;
const encoder = new TextEncoder();
const PREFIX = '/openapi/v3/';

interface Encoding {
  contentType: string;
  encode(document: JsonObject): Iterable<Uint8Array>;
}

const json: Encoding = {
  contentType: 'application/json',
  encode: (document) => encodeInPieces(document, 3),
};

/** Media types by what Accept may call them: the protobuf types have an old name with `@`. */
function encodings(version: 'v2' | 'v3', encode: (document: JsonObject) => Uint8Array): ReadonlyMap<string, Encoding> {
  const name = `application/com.github.proto-openapi.spec.${version}`;
  const protobuf: Encoding = {
    contentType: `${name}.v1.0+protobuf`,
    encode: (document) => protobufPieces(document, encode),
  };
  return new Map([
    ['application/json', json],
    [`${name}.v1.0+protobuf`, protobuf],
    [`${name}@v1.0+protobuf`, protobuf],
    ['application/*', json],
    ['*/*', json],
  ]);
}

const encodingsV2 = encodings('v2', encodeV2);
const encodingsV3 = encodings('v3', encodeV3);

/** The encoding that Accept prefers; quality is by order, as clients of these documents send it. */
function chooseEncoding(accept: string | null, known: ReadonlyMap<string, Encoding>): Encoding | undefined {
  if (accept === null || accept.trim() === '') return json;
  const clauses = accept.split(',').map((clause) => {
    const [type = '', ...params] = clause.split(';').map((part) => part.trim());
    const q = params.find((param) => param.startsWith('q='));
    return { type, q: q === undefined ? 1 : Number(q.slice(2)) || 0 };
  });
  clauses.sort((a, b) => b.q - a.q);
  const match = clauses.find(({ type }) => known.has(type));
  return match === undefined ? undefined : known.get(match.type);
}

/** One document with its hash and the encodings that were asked for. */
interface OpenApiDocument {
  hash: string;
  specification: () => JsonObject;
  /** When it was first sent. */
  since?: Date;
  bodies: Bodies;
}

/** One CRD gives a tenant its own OpenAPI 2 document of several megabytes. */
const tenantBodies = new BudgetedCache<string, Uint8Array>(16 << 20, (body) => body.buffer.byteLength);
let lastDocumentId = 0;

function evictableBodies(): Bodies {
  const id = ++lastDocumentId;
  return {
    get: (contentType) => tenantBodies.get(`${id} ${contentType}`),
    set: (contentType, body) => tenantBodies.set(`${id} ${contentType}`, body),
  };
}

const builtinSpecification = (paths: Paths, release: Release): Specification => ({
  title: 'Kubernetes',
  version: release,
  paths,
  ...builtinTexts(release),
  secured: true,
});

function customSpecification(rows: GroupVersionRows, release: Release): Specification {
  const builtin = builtinTexts(release);
  const own = customDefinitions(rows, builtin.definition);
  return {
    title: 'Kubernetes CRD Swagger',
    version: 'v0.1.0',
    paths: customPaths(rows.rows),
    ...builtin,
    definition: (name) => own.get(name)?.() ?? builtin.definition(name),
    secured: false,
  };
}

const customVersions = (catalog: Catalog): GroupVersionRows[] =>
  [...catalog.byGroupVersion.values()].filter(({ rows }) => rows.some((row) => row.custom !== undefined));

/** The hash of what a custom group version's documents depend on. One row at a time, since each is as large as its schema. */
async function customHash({ rows }: GroupVersionRows, release: Release): Promise<string> {
  // The documents include built-in definitions, such as ObjectMeta.
  const hashes = [await builtinDigest(release)];
  for (const { custom, subresources, ...row } of rows) {
    const facts = JSON.stringify([row, [...subresources.keys()], custom?.schema], (_, value: unknown) =>
      value instanceof Set ? [...value] : typeof value === 'bigint' ? String(value) : value,
    );
    hashes.push(await hashOf(facts));
  }
  return hashOf(hashes.join());
}

const hashOf = (...parts: string[]): Promise<string> => sha512(encoder.encode([String(FORMAT), ...parts].join('\n')));

/** Isolate caches: the digest of the built-in API's facts, and its documents, which clusters share by their paths. */
const digests = new Map<Release, string>();
const byPaths = new WeakMap<Paths, OpenApiDocument>();

async function builtinDigest(release: Release): Promise<string> {
  if (!digests.has(release)) digests.set(release, await hashOf(builtinFacts(release)));
  return digests.get(release)!;
}

async function builtinDocument(release: Release, digest: string, name: string, paths: Paths): Promise<OpenApiDocument> {
  const known = byPaths.get(paths);
  if (known !== undefined) return known;
  const isWhole = paths === builtinPaths(release).get(name);
  const document: OpenApiDocument = {
    hash: await hashOf(digest, name, ...(isWhole ? [] : Object.keys(paths))),
    specification: () => writeV3(withOwnKinds(builtinSpecification(paths, release))),
    bodies: isWhole ? new Map() : evictableBodies(),
  };
  byPaths.set(paths, document);
  return document;
}

async function builtinDocuments({ apis, release }: Catalog): Promise<[string, OpenApiDocument][]> {
  const digest = await builtinDigest(release);
  return Promise.all(
    pathsOf(apis).map(async ([name, paths]) => [name, await builtinDocument(release, digest, name, paths)]),
  );
}

/** Every document of OpenAPI 3 by name, sorted. */
async function documentsOf(catalog: Catalog): Promise<ReadonlyMap<string, OpenApiDocument>> {
  const known = catalog.memo.get('openapi v3') as ReadonlyMap<string, OpenApiDocument> | undefined;
  if (known !== undefined) return known;
  const custom: [string, OpenApiDocument][] = [];
  for (const rows of customVersions(catalog)) {
    const hash = await customHash(rows, catalog.release);
    const specification = (): JsonObject => writeV3(customSpecification(rows, catalog.release));
    custom.push([`apis/${rows.groupVersion}`, { hash, specification, bodies: evictableBodies() }]);
  }
  const all = [...(await builtinDocuments(catalog)), ...custom].sort(([a], [b]) => (a < b ? -1 : 1));
  return derived(catalog, 'openapi v3', () => new Map(all));
}

/** Each has 10 KB of paths, however small its schema. Version 3 has all of them. */
const MAX_V2_ROWS = 1000;

function customVersionsOfV2(catalog: Catalog): GroupVersionRows[] {
  let left = MAX_V2_ROWS;
  return customVersions(catalog).flatMap((version) => {
    const rows = version.rows.slice(0, left);
    left -= rows.length;
    return rows.length === 0 ? [] : [{ ...version, rows }];
  });
}

function writeAll(catalog: Catalog): JsonObject {
  const custom = customVersionsOfV2(catalog);
  const builtin = builtinTexts(catalog.release);
  const own = new Map(custom.flatMap((rows) => [...customDefinitions(rows, builtin.definition)]));
  const withPaths = custom.flatMap(({ rows }) => rows);
  const paths = lazyUnion([...pathsOf(catalog.apis).map(([, served]) => served), customPaths(withPaths)]);
  const specification = builtinSpecification(paths, catalog.release);
  const definition: Specification['definition'] = (name) => own.get(name)?.() ?? builtin.definition(name);
  const names = closure([...namedDefinitions(specification.paths), ...own.keys()], definition);
  return writeV2({ ...specification, definition }, names);
}

/** The one document of OpenAPI 2. */
async function wholeDocument(catalog: Catalog): Promise<OpenApiDocument> {
  const known = catalog.memo.get('openapi v2') as OpenApiDocument | undefined;
  if (known !== undefined) return known;
  const served = [...catalog.apis].map(([groupVersion, rows]) => [groupVersion, ...rows.keys()].join());
  const custom: string[] = [];
  for (const rows of customVersionsOfV2(catalog)) custom.push(await customHash(rows, catalog.release));
  const hash = await hashOf('v2', await builtinDigest(catalog.release), ...served, ...custom);
  const isShared =
    catalog.apis === defaultApis(catalog.release) && catalog.custom.size + catalog.aggregated.length === 0;
  const bodies = isShared ? new Map() : evictableBodies();
  return derived(catalog, 'openapi v2', () => ({ hash, specification: () => writeAll(catalog), bodies }));
}

export async function answerV2(
  request: OpenApiRequest,
  catalog: Catalog,
  documents: AggregatedDocuments | undefined,
): Promise<Response> {
  const encoding = chooseEncoding(request.headers.get('accept'), encodingsV2);
  const headers = new Headers([
    ['Vary', 'Accept-Encoding'],
    ['Vary', 'Accept'],
  ]);
  if (encoding === undefined) return new Response(null, { status: 406, headers });
  const own = await wholeDocument(catalog);
  return send(request, documents === undefined ? own : await merged(catalog, own, documents), encoding, headers);
}

/** The document of OpenAPI 2 with those of other servers; made anew when one of them changes. */
async function merged(
  catalog: Catalog,
  own: OpenApiDocument,
  documents: AggregatedDocuments,
): Promise<OpenApiDocument> {
  const others = await documents.swagger();
  if (others.length === 0) return own;
  const parts = others.map(({ version, document }) => JSON.stringify([version.groupVersion, document]));
  const hash = await hashOf(own.hash, ...parts);
  const known = catalog.memo.get('openapi v2 merged') as OpenApiDocument | undefined;
  if (known?.hash === hash) return known;
  const made = { hash, specification: () => mergeLazily(own.specification(), others), bodies: evictableBodies() };
  catalog.memo.set('openapi v2 merged', made);
  return made;
}

export async function answerIndex(catalog: Catalog, documents: AggregatedDocuments | undefined): Promise<Response> {
  const addresses = new Map<string, string>();
  for (const [name, { address }] of (await documents?.openApi()) ?? []) addresses.set(name, address);
  for (const [name, { hash }] of await documentsOf(catalog)) addresses.set(name, addressOf(name, hash));
  const sorted = [...addresses].sort(([a], [b]) => (a < b ? -1 : 1));
  const paths = Object.fromEntries(sorted.map(([name, serverRelativeURL]) => [name, { serverRelativeURL }]));
  return new Response(JSON.stringify({ paths }), { headers: { 'Content-Type': 'text/plain; charset=utf-8' } });
}

/** Without the cluster's path prefix, which client-go adds itself. */
const addressOf = (name: string, hash: string) => `${PREFIX}${name}?hash=${hash}`;

export async function answerV3(request: OpenApiRequest, catalog: Catalog, name: string): Promise<Response> {
  const document = (await documentsOf(catalog)).get(name);
  if (document === undefined) return new Response(null, { status: 404 });
  const headers = new Headers({ Vary: 'Accept' });
  const encoding = chooseEncoding(request.headers.get('accept'), encodingsV3);
  if (encoding === undefined) return new Response(null, { status: 406, headers });
  const asked = request.query.get('hash');
  if (asked !== null && asked !== '' && asked !== document.hash) {
    headers.set('Location', request.info.prefix + addressOf(name, document.hash));
    headers.set('ETag', `"${document.hash}"`);
    headers.set('Content-Type', encoding.contentType);
    return new Response(null, { status: 301, headers });
  }
  if (asked === document.hash) {
    headers.set('Cache-Control', 'public, immutable');
    headers.set('Expires', new Date(request.now.getTime() + YEAR_MS).toUTCString());
  }
  return send(request, document, encoding, headers);
}

async function send(
  request: OpenApiRequest,
  document: OpenApiDocument,
  encoding: Encoding,
  headers: Headers,
): Promise<Response> {
  const etag = `"${document.hash}"`;
  headers.set('ETag', etag);
  if (isNotModified(request.headers, etag)) return new Response(null, { status: 304, headers });
  headers.set('Content-Type', encoding.contentType);
  document.since ??= request.now;
  headers.set('Last-Modified', document.since.toUTCString());
  const pieces = (): Iterable<Uint8Array> => encoding.encode(document.specification());
  const { contentType } = encoding;
  return documentResponse(
    { bodies: document.bodies, contentType, mayCompress: allowsGzip(request), pieces },
    headers,
    request,
  );
}
