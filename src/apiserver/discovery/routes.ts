import { isPathDisabled } from '../../machinery/api/features.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import type { Apis } from '../../machinery/api/resource.ts';
import { versionInfo } from '../../machinery/api/version.ts';
import { methodNotAllowed, noSuchResource } from '../../machinery/status/status.ts';
import { ownValue } from '../../util/own.ts';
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
import type { NonResourceRoute } from '../request/non-resource-routes.ts';
import { type Elsewhere, groupDiscoveryList } from './aggregated.ts';
import { type Catalog, catalogOf, derived, isBuiltinGroup, withLocalVersions } from './catalog.ts';
import { type Document, documentBody, gzipOf, makeDocument, sha512 } from './document.ts';
import { apiGroup, apiGroupList, apiResourceList, apiVersions } from './groups.ts';
import { answerCheck, answerHealth, checksOf, type HealthEndpoint, healthEndpoints } from './health.ts';
import { answerIndex, answerV2, answerV3 } from './openapi/routes.ts';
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
  const { route } = request.info;
  return isPathDisabled(deps.config, route) ? undefined : ownValue<Section>(sections, route)?.(request, deps);
}

const catalogFor = ({ custom, aggregated, config }: DiscoveryDeps): Catalog =>
  catalogOf(custom, aggregated, servedApis(config));

const legacyCatalogFor = (deps: DiscoveryDeps): Catalog => withLocalVersions(catalogFor(deps), deps.localVersions);

type Section = (request: DiscoveryRequest, deps: DiscoveryDeps) => Answer;

const health: Section = ({ info, query }, deps) => {
  const endpoint = info.params.health as HealthEndpoint;
  return answerHealth(endpoint, query, deps.health, (outcomes) => deps.metrics.healthChecked(endpoint, outcomes));
};

const healthCheck: Section = ({ info: { params } }, deps) => {
  const check = checksOf(params.health as HealthEndpoint).find(({ name }) => name === params.check);
  return check === undefined ? undefined : answerCheck(check, deps.health);
};

const root: Section = (_request, deps) => rawJson({ paths: rootPaths(deps) });

const version: Section = (request, { config }) => {
  onlyGet(request);
  negotiate(request.headers.get('accept'), { routed: [JSON_TYPE], plain: mediaTypes, transforms: () => true });
  return rawJson(versionInfo(releaseOf(config)));
};

const api: Section = (request, deps) => {
  onlyGet(request);
  const aggregated = answerAggregated(request, catalogFor(deps), true, undefined);
  if (aggregated !== undefined) return aggregated;
  return respond(request, makeDocument(apiVersions(request.host), 'v1', 'APIVersions'), endpoints.discovery);
};

const groupList: Section = (request, deps) => {
  const legacy = legacyCatalogFor(deps);
  const list = () => makeDocument(apiGroupList(legacy), 'v1', 'APIGroupList');
  return respond(request, derived(legacy, 'groups', list), endpoints.groups);
};

const oneGroup: Section = (request, deps) => {
  const name = request.info.params.group;
  const legacy = legacyCatalogFor(deps);
  const group = legacy.legacyGroups.find((g) => g.name === name);
  if (group === undefined) return undefined;
  const document = derived(legacy, `group ${name}`, () => makeDocument(apiGroup(group), 'v1', 'APIGroup'));
  if (name === ROUTED_GROUP) onlyGet(request);
  return respond(request, document, name === ROUTED_GROUP ? endpoints.discovery : endpoints.groups);
};

const dated = (request: DiscoveryRequest, deps: DiscoveryDeps): DiscoveryRequest & { now: Date } => ({
  ...request,
  now: deps.now?.() ?? new Date(),
});

const sections = {
  '/': root,
  '/index.html': root,
  '/api': api,
  '/api/v1': (request, deps) => answerVersion(request, catalogFor(deps), 'v1'),
  '/apis': (request, deps) =>
    answerAggregated(request, catalogFor(deps), false, deps.documents) ?? groupList(request, deps),
  '/apis/': groupList,
  '/apis/{group}': oneGroup,
  '/apis/{groupVersion}': (request, deps) =>
    answerVersion(request, catalogFor(deps), request.info.params.groupVersion!),
  '/openapi/v2': (request, deps) => answerV2(dated(request, deps), catalogFor(deps), deps.documents),
  '/openapi/v3': (_request, deps) => answerIndex(catalogFor(deps), deps.documents),
  '/openapi/v3/{document}': (request, deps) =>
    answerV3(dated(request, deps), catalogFor(deps), request.info.params.document!),
  '/{health}': health,
  '/{health}/{check}': healthCheck,
  '/flagz': async (request, deps) => answerFlagz(request, deps),
  '/statusz': async (request, deps) => answerStatusz(request, deps, rootPaths(deps)),
  '/version': version,
} satisfies Partial<Record<NonResourceRoute, Section>>;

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
