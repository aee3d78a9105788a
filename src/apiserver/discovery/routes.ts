import { isPathDisabled } from '../../machinery/api/features.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import type { Apis } from '../../machinery/api/resource.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import { methodNotAllowed, noSuchResource } from '../../machinery/status/status.ts';
import type { AggregatedDocuments } from '../aggregation/documents.ts';
import { servedApis } from '../config/served-apis.ts';
import { acceptsGzip, GZIP_THRESHOLD, gzipInit, isNotModified } from '../request/compression.ts';
import { plainText } from '../request/error-response.ts';
import {
  type Endpoint,
  endpoints,
  JSON_TYPE,
  mediaTypes,
  type Negotiated,
  negotiate,
  negotiateAggregated,
  wantsPretty,
} from '../request/negotiate.ts';
import { type Elsewhere, groupDiscoveryList } from './aggregated.ts';
import { type Catalog, catalogOf, derived, isBuiltinGroup, withLocalVersions } from './catalog.ts';
import { type Document, documentBody, gzipOf, makeDocument, sha512 } from './document.ts';
import { apiGroup, apiGroupList, apiResourceList, apiVersions } from './groups.ts';
import { answerCheck, answerHealth, checksOf, type HealthEndpoint, healthEndpoints } from './health.ts';
import { answerOpenApi } from './openapi/routes.ts';
import { answerFlagz, answerStatusz } from './pages.ts';
import type { DiscoveryDeps, DiscoveryRequest } from './types.ts';

type Answer = Promise<Response> | undefined;

/** The group that the aggregator serves by itself: its path is routed as those of resources are. */
const ROUTED_GROUP = 'apiregistration.k8s.io';

/** The plain 404 of every path that nothing is known of. */
const pageNotFound = (): Response => plainText('404 page not found', 404);

/**
 * The answer for a path that leads to no served resource: a Status below `/api/`, `/version/` and the built-in groups
 * (thrown), else plain text.
 */
export function unknownPath(path: string, served?: Apis): Response {
  const [, root = '', group = '', ...below] = path.split('/');
  if ((root === 'api' || root === 'version') && path.length > root.length + 1) throw noSuchResource();
  if (root === 'apis' && below.length > 0 && group !== '' && isBuiltinGroup(group, served)) throw noSuchResource();
  return pageNotFound();
}

/**
 * Answers discovery, OpenAPI, version, health and the list of paths. `undefined` if the path belongs to none
 * of them (then it is a resource's, or {@link unknownPath}). Throws a StatusError for a wrong method or Accept header.
 */
export function answerDiscovery(request: DiscoveryRequest, deps: DiscoveryDeps): Answer {
  const parts = request.path.split('/').slice(1);
  while (parts.length > 1 && parts.at(-1) === '') parts.pop();
  return isPathDisabled(deps.config, request.path) ? undefined : sections.get(parts[0] ?? '')?.(request, deps, parts);
}

const catalogFor = ({ custom, aggregated, config }: DiscoveryDeps): Catalog =>
  catalogOf(custom, aggregated, servedApis(config));

const legacyCatalogFor = (deps: DiscoveryDeps): Catalog => withLocalVersions(catalogFor(deps), deps.localVersions);

type Section = (request: DiscoveryRequest, deps: DiscoveryDeps, parts: string[]) => Answer;

const health: Section = ({ path, query }, deps, parts) => {
  const endpoint = parts[0] as HealthEndpoint;
  if (path === `/${endpoint}`)
    return answerHealth(endpoint, query, deps.health, (outcomes) => deps.metrics.healthChecked(endpoint, outcomes));
  const check = checksOf(endpoint).find(({ name }) => path === `/${endpoint}/${name}`);
  return check === undefined ? undefined : answerCheck(check, deps.health);
};

const root: Section = ({ path }, deps) =>
  path === '/' || path === '/index.html' ? rawJson({ paths: rootPaths(deps) }) : undefined;

const version: Section = (request, { config }, parts) => {
  if (parts.length > 1) return undefined;
  onlyGet(request);
  negotiate(request.headers.get('accept'), { routed: [JSON_TYPE], plain: mediaTypes, transforms: () => true });
  return rawJson(versionInfo(releaseOf(config)));
};

const api: Section = (request, deps, parts) => {
  const catalog = catalogFor(deps);
  if (parts.length === 2 && parts[1] === 'v1') return answerVersion(request, catalog, 'v1');
  if (parts.length !== 1) return undefined;
  onlyGet(request);
  const aggregated = answerAggregated(request, catalog, true, undefined);
  if (aggregated !== undefined) return aggregated;
  return respond(request, makeDocument(apiVersions(request.host), 'v1', 'APIVersions'), endpoints.discovery);
};

const apis: Section = (request, deps, parts) => {
  const catalog = catalogFor(deps);
  const [, name, versionName] = parts;
  if (name === undefined) {
    if (request.path.endsWith('//')) return undefined;
    // upstream only offers the aggregated form on the very path
    const aggregated = request.path === '/apis' ? answerAggregated(request, catalog, false, deps.documents) : undefined;
    if (aggregated !== undefined) return aggregated;
    const legacy = legacyCatalogFor(deps);
    const list = () => makeDocument(apiGroupList(legacy), 'v1', 'APIGroupList');
    return respond(request, derived(legacy, 'groups', list), endpoints.groups);
  }
  if (name === '' || parts.length > 3) return undefined;
  if (versionName !== undefined) return answerVersion(request, catalog, `${name}/${versionName}`);
  const legacy = legacyCatalogFor(deps);
  const group = legacy.legacyGroups.find((g) => g.name === name);
  if (group === undefined) return undefined;
  const document = derived(legacy, `group ${name}`, () => makeDocument(apiGroup(group), 'v1', 'APIGroup'));
  if (name === ROUTED_GROUP) onlyGet(request);
  return respond(request, document, name === ROUTED_GROUP ? endpoints.discovery : endpoints.groups);
};

const statusz: Section = async (request, deps, parts) => {
  const paths = rootPaths(deps);
  return parts.length > 1 || request.path.endsWith('/') ? pageNotFound() : answerStatusz(request, deps, paths);
};

const flagz: Section = async (request, deps, parts) =>
  parts.length > 1 || request.path.endsWith('/') ? pageNotFound() : answerFlagz(request, deps);

const sections: ReadonlyMap<string, Section> = new Map<string, Section>([
  ['', root],
  ['index.html', root],
  ['api', api],
  ['apis', apis],
  ['flagz', flagz],
  ['healthz', health],
  ['livez', health],
  ['readyz', health],
  [
    'openapi',
    (request, deps) => answerOpenApi({ ...request, now: deps.now?.() ?? new Date() }, catalogFor(deps), deps.documents),
  ],
  ['statusz', statusz],
  ['version', version],
]);

function onlyGet({ method }: DiscoveryRequest): void {
  if (method !== 'GET') throw methodNotAllowed();
}

function answerVersion(request: DiscoveryRequest, catalog: Catalog, groupVersion: string): Answer {
  const rows = catalog.byGroupVersion.get(groupVersion);
  if (rows === undefined) return undefined;
  const builtin = catalog.apis.has(groupVersion);
  if (builtin) onlyGet(request);
  const list = () => makeDocument(apiResourceList(rows), 'v1', 'APIResourceList');
  return respond(request, derived(catalog, groupVersion, list), builtin ? endpoints.discovery : endpoints.groups);
}

const prettyOf = ({ query, headers }: DiscoveryRequest) => wantsPretty(query, headers.get('user-agent'));

async function respond(request: DiscoveryRequest, document: Document, endpoint: Endpoint): Promise<Response> {
  const form = negotiate(request.headers.get('accept'), endpoint, prettyOf(request));
  return answered(request, document, form, new Headers());
}

function answered(request: DiscoveryRequest, document: Document, form: Negotiated, headers: Headers): Response {
  const body = documentBody(document, form);
  request.answered?.(body, form.contentType);
  headers.set('Content-Type', form.contentType);
  if (body.length >= GZIP_THRESHOLD && acceptsGzip(request)) return new Response(gzipOf(body), gzipInit(headers));
  return new Response(body, { headers });
}

/** Aggregated discovery, if the client accepts it; the routing table of `/api` is looked at first. */
function answerAggregated(
  request: DiscoveryRequest,
  catalog: Catalog,
  core: boolean,
  documents: AggregatedDocuments | undefined,
): Answer {
  const accept = request.headers.get('accept');
  const form = negotiateAggregated(accept, prettyOf(request));
  if (form === undefined) return undefined;
  if (core) negotiate(accept, { routed: mediaTypes, plain: mediaTypes, transforms: () => true });
  if (documents !== undefined) {
    return documents.discovery().then((elsewhere) => respondTagged(request, mergedList(catalog, elsewhere), form));
  }
  const document = derived(catalog, core ? 'aggregated core' : 'aggregated', () => listDocument(catalog, core));
  return respondTagged(request, document, form);
}

const listDocument = (catalog: Catalog, core: boolean, elsewhere?: Elsewhere): Document =>
  makeDocument(groupDiscoveryList(catalog, core, elsewhere), 'apidiscovery.k8s.io/v2', 'APIGroupDiscoveryList');

/** The list with what other servers said last; made anew when that changes. */
function mergedList(catalog: Catalog, elsewhere: Elsewhere): Document {
  const said = JSON.stringify([...elsewhere]);
  const known = catalog.memo.get('aggregated with others') as { said: string; document: Document } | undefined;
  if (known?.said === said) return known.document;
  const document = listDocument(catalog, false, elsewhere);
  catalog.memo.set('aggregated with others', { said, document });
  return document;
}

async function respondTagged(
  request: DiscoveryRequest,
  document: Document,
  form: NonNullable<ReturnType<typeof negotiateAggregated>>,
): Promise<Response> {
  document.etag ??= `"${await sha512(documentBody(document, { mediaType: JSON_TYPE, contentType: JSON_TYPE, pretty: false }))}"`;
  const headers = new Headers({ ETag: document.etag, Vary: 'Accept', 'Cache-Control': 'public' });
  if (isNotModified(request.headers, document.etag)) return new Response(null, { status: 304, headers });
  return answered(request, document, form, headers);
}

/** Documents that upstream writes past negotiation: always indented JSON. */
async function rawJson(value: object): Promise<Response> {
  return new Response(JSON.stringify(value, undefined, 2), { headers: { 'Content-Type': JSON_TYPE } });
}

const fixedPaths = [
  '/.well-known/openid-configuration',
  '/api',
  '/api/v1',
  '/apis',
  '/apis/',
  '/flagz',
  ...healthEndpoints.flatMap((endpoint) => [
    `/${endpoint}`,
    ...checksOf(endpoint).map(({ name }) => `/${endpoint}/${name}`),
  ]),
  '/metrics',
  '/metrics/slis',
  '/openapi/v2',
  '/openapi/v3',
  '/openapi/v3/',
  '/openid/v1/jwks',
  '/statusz',
  '/version',
];

function rootPaths(deps: DiscoveryDeps): string[] {
  const ofGroups = legacyCatalogFor(deps).legacyGroups.flatMap(({ name, versions }) => [
    `/apis/${name}`,
    ...versions.map(({ groupVersion }) => `/apis/${groupVersion}`),
  ]);
  return [...fixedPaths.filter((path) => !isPathDisabled(deps.config, path)), ...ofGroups].sort();
}
