/** Publishes the status and the problems of HTTPRoutes, Gateways and GatewayClasses. Routing does not depend on it. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { whyNotServed } from '../apiserver/config/ingress-names.ts';
import { closedIngresses } from '../apiserver/ingress/gateway/conflicts.ts';
import { reviewGateways } from '../apiserver/ingress/gateway/gateway-review.ts';
import { type GatewayKinds, kindsAmong } from '../apiserver/ingress/gateway/kinds.ts';
import { isProblem, ReviewSource } from '../apiserver/ingress/gateway/review-source.ts';
import { parentNamespacesOf, reviewRoutes } from '../apiserver/ingress/gateway/route-review.ts';
import type { Problem } from '../apiserver/resources/pod-warnings.ts';
import { allGatewaysWork, gatewayStatusWork } from '../apiserver/resources/workload-triggers/gateways.ts';
import { at, condition, objects, text } from '../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { formatTime } from '../machinery/api/time.ts';
import { BUNDLE_VERSION, GATEWAY_CLASS, GATEWAY_CONTROLLER, HONORED, ownParentsOf } from '../machinery/meta/gateway.ts';
import { dnsLabelErrors } from '../machinery/meta/names.ts';
import { classStatus, gatewayStatus, releasedStatus, routeStatus } from './gateway-status.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import { attemptAll, reportError, retryLater, tryWrite } from './runtime/write.ts';

const definitions = builtinRow('apiextensions.k8s.io/v1', 'customresourcedefinitions');
const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const COMPONENT = 'gunwale-gateway-controller';

interface Update {
  object: KubeObject;
  /** Undefined if the object is not the edge's, and never was. */
  status: JsonObject | undefined;
  problems: Problem[];
}

const kindsIn = async ({ connection }: ControllerClient): Promise<GatewayKinds> =>
  kindsAmong(await connection.customResources());

const nowOf = ({ connection }: ControllerClient): string => formatTime(connection.now());

async function warnOf(cluster: ControllerClient, object: KubeObject, problems: Problem[]): Promise<void> {
  for (const problem of problems) await warn(cluster, object, { ...problem, component: COMPONENT, once: true });
}

/** A status that is unchanged has the same problems, whose events were recorded with it. */
async function write(cluster: ControllerClient, row: Resource, updates: Update[]): Promise<void> {
  const due = updates.filter(({ object, status }) => status === undefined || !deepEqual(status, object.status));
  const failed = await attemptAll(
    cluster,
    due,
    async ({ object, status }) => status && cluster.updateStatus(row, object, status),
  );
  for (const { item, error } of failed) await reportError(cluster, item.object, COMPONENT, error);
  for (const { object, problems } of due) await warnOf(cluster, object, problems);
}

async function publishRoutes(cluster: ControllerClient, source: ReviewSource, namespace: string): Promise<boolean> {
  const routes = await source.objects('httproutes', namespace);
  const reviews = source.config.ingress === 'off' ? [] : await reviewRoutes(source, namespace, routes);
  const updates = routes.map((object, i): Update => {
    const isOwn = ownParentsOf(object).length > 0 || reviews[i]?.parents.length;
    return {
      object,
      status: isOwn ? routeStatus(object, reviews[i], nowOf(cluster)) : undefined,
      problems: reviews[i]?.problems ?? [],
    };
  });
  if (updates.length > 0) await write(cluster, source.kinds.rows.get('httproutes')!, updates);
  return reviews.some(({ names }) => names.some(({ home }) => home === namespace));
}

async function publishGateways(
  cluster: ControllerClient,
  source: ReviewSource,
  namespace: string,
  gateways: KubeObject[],
): Promise<void> {
  const reviews = source.config.ingress === 'off' ? [] : await reviewGateways(source, namespace, gateways);
  const updates = gateways.map((object, i): Update => {
    const [review, wasOwn] = [reviews[i], condition(at(object, 'status', 'conditions'), HONORED) !== undefined];
    const released = wasOwn ? releasedStatus(object, nowOf(cluster)) : undefined;
    return {
      object,
      status: review?.listeners ? gatewayStatus(review, nowOf(cluster)) : released,
      problems: review?.problems ?? [],
    };
  });
  if (updates.length > 0) await write(cluster, source.kinds.rows.get('gateways')!, updates);
}

/** For the routes and Gateways of one namespace. */
export async function publishGatewayStatus(cluster: ControllerClient, namespace: string): Promise<void> {
  const { keyspace, config } = cluster.connection;
  const source = new ReviewSource(keyspace, config, await kindsIn(cluster));
  // Before the table, so that no Gateway gets the status of its earlier spec.
  const gateways = await source.objects('gateways', namespace);
  const hasRoutes = await publishRoutes(cluster, source, namespace);
  await publishGateways(cluster, source, namespace, gateways);
  const compiled = hasRoutes ? await source.table(namespace) : undefined;
  for (const [name, problems] of compiled && !isProblem(compiled) ? closedIngresses(compiled) : []) {
    const ingress = await cluster.get(ingresses, namespace, name);
    if (ingress !== undefined) await warnOf(cluster, ingress, problems);
  }
}

const namespacesIn = (refs: JsonValue | undefined): string[] =>
  objects(refs).flatMap(({ namespace }) => text(namespace) || []);

/** The namespaces of a route's parents, also of those that only its status still has. */
const parentsOf = (route: KubeObject): string[] => [
  ...parentNamespacesOf(route),
  ...namespacesIn(ownParentsOf(route).map(({ parentRef }) => parentRef ?? {})),
];

/** Whether the status of other namespaces can depend on this one. */
async function reachesOthers(cluster: ControllerClient, { rows }: GatewayKinds, namespace: string): Promise<boolean> {
  for (const row of [rows.get('gateways') ?? [], rows.get('referencegrants') ?? []].flat())
    if (await cluster.some(row, { namespace }, () => true)) return true;
  const hasOtherParent = (route: KubeObject): boolean => parentsOf(route).some((one) => one !== namespace);
  return rows.has('httproutes') && cluster.some(rows.get('httproutes')!, { namespace }, hasOtherParent);
}

/**
 * After a change in a namespace, for every namespace whose status can depend on it. The change can alter its own table,
 * and those of the parents of routes that are in it or use it. A table then matters to all routes that name it.
 * `isAccess`: a Gateway or a grant has changed.
 */
export async function followGatewayInputs(
  cluster: ControllerClient,
  changed: string,
  isAccess: boolean,
): Promise<void> {
  const kinds = await kindsIn(cluster);
  const { rows } = kinds;
  const [routes, gateways] = [rows.get('httproutes'), rows.get('gateways')];
  if (routes === undefined && gateways === undefined) return;
  const classes = rows.get('gatewayclasses');
  // A release that served no routes has left neither the class nor any status.
  if (classes && (await cluster.get(classes, '', GATEWAY_CLASS)) === undefined)
    await cluster.enqueue([allGatewaysWork]);
  if (!isAccess && !(await reachesOthers(cluster, kinds, changed))) return publishGatewayStatus(cluster, changed);
  const [tables, users] = [new Set([changed]), new Map<string, Set<string>>()];
  const visitRoute = (route: KubeObject): void => {
    const own = route.metadata.namespace!;
    const backends = objects(at(route, 'spec', 'rules')).flatMap(({ backendRefs }) => namespacesIn(backendRefs));
    for (const parent of parentsOf(route)) {
      if (own === changed || backends.includes(changed)) tables.add(parent);
      users.set(parent, (users.get(parent) ?? new Set()).add(own));
    }
  };
  const visitGateway = (gateway: KubeObject): void => {
    const refs = objects(at(gateway, 'spec', 'listeners')).flatMap(({ tls }) =>
      namespacesIn(at(tls, 'certificateRefs')),
    );
    if (refs.includes(changed)) tables.add(gateway.metadata.namespace!);
  };
  if (routes !== undefined) await cluster.each(routes, {}, visitRoute);
  if (gateways !== undefined) await cluster.each(gateways, {}, visitGateway);
  const others = new Set([...tables].flatMap((table) => [table, ...(users.get(table) ?? [])]));
  const named = [...others].filter((one) => one !== changed && dnsLabelErrors(one).length === 0);
  await cluster.enqueue(named.map(gatewayStatusWork));
  await publishGatewayStatus(cluster, changed);
}

async function publishClasses(cluster: ControllerClient, kinds: GatewayKinds, row: Resource): Promise<void> {
  const { config } = cluster.connection;
  if (
    config.ingress !== 'off' &&
    !row.custom!.terminating &&
    (await cluster.get(row, '', GATEWAY_CLASS)) === undefined
  ) {
    const [metadata, spec] = [{ name: GATEWAY_CLASS }, { controllerName: GATEWAY_CONTROLLER }];
    const object = { apiVersion: row.groupVersion, kind: row.kind, metadata, spec };
    await cluster.api.create(pathOf(row, ''), object).catch(retryLater(cluster, `GatewayClass ${GATEWAY_CLASS}`));
  }
  const own: KubeObject[] = [];
  await cluster.each(row, {}, (one) => at(one, 'spec', 'controllerName') === GATEWAY_CONTROLLER && own.push(one));
  const versions: string[] = [];
  for (const { group, resource } of own.length > 0 ? kinds.rows.values() : [])
    versions.push(
      text(at(await cluster.get(definitions, '', `${resource}.${group}`), 'metadata', 'annotations', BUNDLE_VERSION)),
    );
  const features = at(
    row.custom!.schema as JsonValue,
    'properties',
    'status',
    'properties',
    'supportedFeatures',
    'items',
    'type',
  );
  const installed = {
    versions,
    listsFeatures: features === 'object',
    whyNotServed: config.ingress === 'off' ? whyNotServed(config) : undefined,
  };
  for (const one of own) {
    const status = classStatus(one, installed, nowOf(cluster));
    await tryWrite(cluster, one, COMPONENT, () =>
      cluster.updateStatus(row, { ...one, apiVersion: row.groupVersion }, status),
    );
  }
}

/** For the classes, and then for every namespace. */
export async function syncGateways(cluster: ControllerClient): Promise<void> {
  const kinds = await kindsIn(cluster);
  const classes = kinds.rows.get('gatewayclasses');
  if (classes !== undefined) await publishClasses(cluster, kinds, classes);
  for (const row of [kinds.rows.get('gateways') ?? [], kinds.rows.get('httproutes') ?? []].flat())
    await cluster.enqueueFor(row, {}, ({ metadata }) => [gatewayStatusWork(metadata.namespace!)]);
}
