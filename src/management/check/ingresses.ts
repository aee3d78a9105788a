/** Finds the URLs of the Ingresses that the edge serves, and what it cannot honor in them. */

import {
  hasOtherController,
  type IngressSource,
  otherClassProblem,
  servingProblems,
} from '../../apiserver/ingress/review.ts';
import { NamespaceReview } from '../../apiserver/ingress/shared-review.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import type { Problem } from '../../apiserver/resources/pod-warnings.ts';
import { at, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import {
  INGRESS_STATE_PATH,
  type IngressState,
  ingressClassOf,
  ingressUrls,
  isEdgeClass,
  ruleHostsOf,
  SERVICE_LABEL,
  type ServedKind,
} from '../../machinery/meta/ingress.ts';
import { type Get, listAll, optionally, summarizeAll } from './read.ts';

export const INGRESSES_PATH = '/apis/networking.k8s.io/v1/ingresses';

/** For an Ingress that may only be new. A server of 0.3.0 does not say whether it serves any. */
export const NO_ADDRESS: Problem = {
  reason: 'NoAddress',
  message: 'it has no URL. Its controller may be behind, or ingress is off in this cluster (see --ingress)',
};

export const noUrlBecause = (why: string): Problem => ({ ...NO_ADDRESS, message: `it has no URL, because ${why}` });

interface Named {
  namespace: string;
  name: string;
}

export interface IngressReport {
  /** One for each rule host, which is empty if the rule has none. */
  ingresses: (Named & { kind: ServedKind; host: string; url: string })[];
  warnings: (Named & { kind: string } & Problem)[];
}

/** What is forbidden or not served is undefined. */
interface Context {
  get: Get;
  state: Partial<IngressState> | undefined;
  classes: Map<string, KubeObject>;
  /** By namespace, if the caller has listed them. */
  services: Map<string, KubeObject[]> | undefined;
  /** Of the latest namespace, since Ingresses come in that order. */
  latest?: { namespace: string; services: KubeObject[] | undefined };
}

const namedOf = (object: KubeObject): Named => ({ namespace: text(object.metadata.namespace), name: nameOf(object) });

const readServices = (get: Get, namespace: string): Promise<KubeObject[] | undefined> =>
  summarizeAll(get, `/api/v1/namespaces/${namespace}/services`, (service) => service);

async function servicesIn(context: Context, namespace: string): Promise<KubeObject[] | undefined> {
  if (context.services !== undefined) return context.services.get(namespace) ?? [];
  if (context.latest?.namespace !== namespace)
    context.latest = { namespace, services: await readServices(context.get, namespace) };
  return context.latest.services;
}

/** The problems that the served Ingresses of one namespace cause for each other. */
async function sharedWarnings(context: Context, served: KubeObject[]): Promise<IngressReport['warnings']> {
  const byName = new Map(served.map((one) => [nameOf(one), one]));
  const labelOf = ({ metadata }: KubeObject, host: string): string => {
    const ingress = byName.get(metadata.name!)!;
    const url = ingressUrls(ingress)[ruleHostsOf(ingress).indexOf(host)];
    return url ? new URL(url).hostname.split('.')[0]! : '';
  };
  const review = new NamespaceReview(labelOf);
  for (const ingress of served) review.add(ingress);
  const problemsOf = await review.problems(async (_, visit) => {
    for (const service of (await servicesIn(context, namedOf(served[0]!).namespace)) ?? []) visit(service);
  });
  return served.flatMap((one) =>
    problemsOf(nameOf(one)).map((problem) => ({ kind: 'Ingress', ...namedOf(one), ...problem })),
  );
}

async function problemsOfServed(context: Context, ingress: KubeObject): Promise<Problem[]> {
  const { namespace } = namedOf(ingress);
  const services = await servicesIn(context, namespace);
  const source: IngressSource = {
    services: async () => services ?? [],
    slices: (_, name) =>
      Array.fromAsync(
        listAll(
          context.get,
          `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`,
          '',
          `${SERVICE_LABEL}=${name}`,
        ),
      ),
  };
  const problems = await servingProblems(ingress, source);
  return problems.filter(({ reason }) => services !== undefined || reason !== 'ServiceNotFound');
}

async function problemsOf(context: Context, ingress: KubeObject, isListed: boolean): Promise<Problem[]> {
  const { state, classes } = context;
  const className = ingressClassOf(ingress);
  if (isListed) return problemsOfServed(context, ingress);
  if (isEdgeClass(className, classes.get(className)))
    return [state?.whyNotServed ? noUrlBecause(state.whyNotServed) : NO_ADDRESS];
  // Without `--ingress`, a simulated address is all that was asked for.
  const isContent =
    (state?.mode ?? 'off') === 'off'
      ? size(at(ingress, 'status', 'loadBalancer', 'ingress')) > 0
      : hasOtherController(ingress);
  return isContent ? [] : [otherClassProblem(ingress)];
}

async function readContext(get: Get, listed?: () => Promise<KubeObject[] | undefined>): Promise<Context> {
  const [state, classes, all] = await Promise.all([
    get(INGRESS_STATE_PATH) as Promise<Context['state']>,
    Array.fromAsync(listAll(get, '/apis/networking.k8s.io/v1/ingressclasses')),
    listed?.(),
  ]);
  const services = all && Map.groupBy(all, (one) => namedOf(one).namespace);
  return { get, state, services, classes: new Map(classes.map((one) => [nameOf(one), one])) };
}

/** Without `services`, it reads those of each namespace that has an Ingress. */
export async function readIngresses(
  get: Get,
  visit?: (ingress: KubeObject) => void,
  services?: () => Promise<KubeObject[] | undefined>,
): Promise<IngressReport> {
  const { ingresses, warnings }: IngressReport = { ingresses: [], warnings: [] };
  let context: Context | undefined;
  /** Of the latest namespace. The edge serves an Ingress until it is gone. */
  const served: KubeObject[] = [];
  const compareServed = async (): Promise<void> => {
    if (served.length > 0) warnings.push(...(await sharedWarnings(context!, served.splice(0))));
  };
  for await (const ingress of listAll(get, INGRESSES_PATH)) {
    context ??= await readContext(optionally(get), services);
    visit?.(ingress);
    if (served[0]?.metadata.namespace !== ingress.metadata.namespace) await compareServed();
    if (isEdgeClass(ingressClassOf(ingress), context.classes.get(ingressClassOf(ingress)))) served.push(ingress);
    if (isDeleting(ingress)) continue;
    const [named, hosts, urls] = [namedOf(ingress), ruleHostsOf(ingress), ingressUrls(ingress)];
    // Otherwise the status is behind the rules, and would pair a host with another's URL.
    const isListed = urls.length === hosts.length;
    if (isListed)
      ingresses.push(...hosts.map((host, i) => ({ kind: 'Ingress' as const, ...named, host, url: urls[i]! })));
    for (const problem of await problemsOf(context, ingress, isListed))
      warnings.push({ kind: 'Ingress', ...named, ...problem });
  }
  await compareServed();
  return { ingresses, warnings };
}
