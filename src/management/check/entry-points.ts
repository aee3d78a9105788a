/** Judges what takes requests for a Service: Ingresses, HTTPRoutes, load balancers, webhooks and aggregated APIs. */
import { reachableBackends } from '../../apiserver/ingress/reachable.ts';
import { nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting } from '../../apiserver/resources/controlled.ts';
import { isExposedBalancer } from '../../apiserver/resources/health/balancers.ts';
import { lineOf, type Problem } from '../../apiserver/resources/pod-warnings.ts';
import { conditionWith, describeProblem } from '../../apiserver/resources/readiness.ts';
import { aggregatedVersion } from '../../machinery/api/api-service.ts';
import { at, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { ingressUrls } from '../../machinery/meta/ingress.ts';
import {
  INGRESS_PROBES_PATH,
  isFailedProbe,
  type Probe,
  type Probes,
  type ServiceWebhooks,
  WEBHOOK_PROBES_PATH,
  WEBHOOKS_PATH,
} from '../../machinery/meta/probes.ts';
import { someNames } from '../../util/some-names.ts';
import { MAX_CAUSES } from './events.ts';
import { type Clock, type Finding, type Judgement, labelOf, type Subject, worstOf } from './findings.ts';
import type { Get } from './read.ts';
import { type Reached, type Reference, type Services, summarizeService, targetProblem } from './services.ts';

/** A pod without a readiness probe is ready before its program listens. */
const WARM_UP_MS = 15_000;
const MAX_PROBED = 200;
const PROBES_AT_ONCE = 8;
const NO_EXAMPLE =
  'no GET was found that leads there, as for the path /[0-9]+, or the object has more than 10 backends. Try it yourself';
/** AWS's controller takes such a backend from an annotation. */
const FROM_ANNOTATION = 'use-annotation';

export interface EntryPoint extends Subject {
  backends: Reference[];
  /** Of an HTTPRoute: why the edge gives its visitors an error, whatever its backends do. */
  failures?: string[];
  /** The route that sends it a request. */
  probe?: string;
  /** Of the object, if a change of it can change the response. */
  version?: string;
  /** The edge serves it, and so cannot reach a Service outside the cluster. */
  isAtEdge?: boolean;
  /** Of an aggregated API: why the server's own request has failed. */
  unavailable?: string;
}

/**
 * The probes that have passed, with the versions of what they reached, and then the Services that they did not reach, each
 * after a space. These probes are not repeated.
 */
export type Passed = Map<string, string>;

export interface EntryVerdict {
  findings: Finding[];
  warnings: (Subject & Problem)[];
  /** `NAMESPACE/NAME` of the Services that a finding explains, or that have responded. */
  settled: Set<string>;
  passed: Passed;
}

/** Undefined for an Ingress without an address, which nobody can visit. */
export function entryOfIngress(ingress: KubeObject): EntryPoint | undefined {
  if (isDeleting(ingress) || size(at(ingress, 'status', 'loadBalancer', 'ingress')) === 0) return undefined;
  const [namespace, name] = [text(ingress.metadata.namespace), nameOf(ingress)];
  const backends = reachableBackends(ingress)
    .filter(({ port }) => port !== FROM_ANNOTATION)
    .map(({ service, port }) => ({ namespace, name: service, port }));
  const atEdge = ingressUrls(ingress).length > 0 && {
    isAtEdge: true,
    probe: `${INGRESS_PROBES_PATH}?${new URLSearchParams({ namespace, name })}`,
    version: text(ingress.metadata.resourceVersion),
  };
  return backends.length === 0 ? undefined : { kind: 'Ingress', namespace, name, backends, ...atEdge };
}

/** Undefined for other Services, and for one without a TCP port. */
export function entryOfBalancer(service: KubeObject): EntryPoint | undefined {
  if (!isExposedBalancer(service)) return undefined;
  const { namespace, name, ports } = summarizeService(service);
  const backends = ports.flatMap(({ protocol, number }) =>
    protocol === 'TCP' ? { namespace, name, port: number } : [],
  );
  return backends.length === 0 ? undefined : { kind: 'Service', namespace, name, backends };
}

/** Undefined for one that is available, which proves every link. */
export function entryOfApi(apiService: KubeObject): EntryPoint | undefined {
  const version = aggregatedVersion(apiService);
  if (version === undefined || version.available || isDeleting(apiService)) return undefined;
  const fault = conditionWith(apiService, 'Available', 'False');
  const unavailable = fault?.reason === 'FailedDiscoveryCheck' && { unavailable: describeProblem(fault) };
  return { kind: 'APIService', namespace: '', name: version.name, backends: [version.service], ...unavailable };
}

export async function readWebhooks(get: Get): Promise<EntryPoint[]> {
  const { webhooks = [] } = ((await get(WEBHOOKS_PATH, true)) ?? {}) as Partial<ServiceWebhooks>;
  // The webhooks of one object often differ only in their paths.
  const distinct = new Map(webhooks.map((one) => [JSON.stringify([one.kind, one.name, one.service]), one]));
  return [...distinct.values()].map(({ kind, name, webhook, service }) => ({
    kind,
    namespace: '',
    name,
    backends: [service],
    probe: `${WEBHOOK_PROBES_PATH}?${new URLSearchParams({ kind, name, webhook })}`,
  }));
}

const external = ({ name }: Reference): string =>
  `UnsupportedBackend: the Service "${name}" has the type ExternalName, which is not supported. Give it a selector`;

const probeLine = ({ url, status, message }: Probe): string =>
  `RequestFailed: ${url} gives ${status}${message ? `: ${message}` : ', from the application itself'}`;

const idOf = ({ namespace, name }: Pick<Reference, 'namespace' | 'name'>): string => `${namespace}/${name}`;

class Follower {
  readonly verdict: EntryVerdict = { findings: [], warnings: [], settled: new Set(), passed: new Map() };
  readonly #get: Get;
  readonly #services: Services;
  readonly #clock: Clock;
  readonly #passedBefore: Passed;

  constructor(get: Get, services: Services, clock: Clock, passedBefore: Passed) {
    [this.#get, this.#services, this.#clock, this.#passedBefore] = [get, services, clock, passedBefore];
  }

  async links(entry: EntryPoint): Promise<{ missing: Judgement[]; real: Reached[] }> {
    const { namespace, backends, failures = [], isAtEdge } = entry;
    const [missing, real] = [failures.map((line): Judgement => ({ state: 'failed', causes: [line] })), [] as Reached[]];
    for (const backend of backends) {
      const place = namespace === '' || namespace === backend.namespace ? '' : ` (namespace ${backend.namespace})`;
      const found = await this.#services.follow(backend);
      if (found === 'external') {
        if (isAtEdge) missing.push({ state: 'failed', causes: [external(backend) + place] });
      } else if ('reason' in found) {
        // The Service gets a warning instead.
        if (found.isExcused) continue;
        const isPending = found.isPending || this.#clock.isBefore(found.pendingUntil);
        missing.push({ state: isPending ? 'starting' : 'failed', causes: [lineOf(found) + place] });
        this.verdict.settled.add(idOf(backend));
      } else if (!found.slices.every(({ isSimulated }) => isSimulated)) real.push(found);
    }
    return { missing, real };
  }

  /** A load balancer may have a spare port. */
  async leadsNowhere({ backends }: EntryPoint): Promise<boolean> {
    for (const backend of backends) {
      const found = await this.#services.follow(backend);
      if (found === 'external' || !('reason' in found)) return false;
    }
    return true;
  }

  /** Every link is there, but the request has failed. */
  async unanswered(line: string, { service, port }: Reached): Promise<Judgement> {
    const selected = await this.#services.selectedBy(service);
    const readyAt = selected.reduce((latest, one) => Math.max(latest, one.readyAt ?? 0), 0);
    const hint = selected.length > 0 ? targetProblem(service, port, selected) : undefined;
    this.verdict.settled.add(idOf(service));
    const state = this.#clock.isBefore(readyAt + WARM_UP_MS) ? 'starting' : 'failed';
    return { state, causes: [line, ...(hint ? [lineOf(hint)] : [])] };
  }

  skip({ kind, namespace, name }: EntryPoint, why: string, to = ''): void {
    this.verdict.warnings.push({
      kind,
      namespace,
      name,
      reason: 'NotRequested',
      message: `no request was sent${to}, because ${why}`,
    });
  }

  async request(entry: EntryPoint, real: Reached[]): Promise<Judgement[]> {
    const version = [entry.version, ...real.flatMap(({ slices }) => slices.map((one) => one.version))].join();
    const [before, ...missedBefore] = this.#passedBefore.get(entry.probe!)?.split(' ') ?? [];
    const isKnown = before === version;
    const response = isKnown ? {} : ((await this.#get(entry.probe!, true)) as Partial<Probes> | undefined);
    if (response === undefined) {
      this.skip(entry, 'you may not get this object, or the server is of release 0.4.0');
      return [];
    }
    const judgements: Judgement[] = [];
    const missed = new Set(isKnown ? missedBefore : entry.isAtEdge ? real.map(({ service }) => idOf(service)) : []);
    for (const probe of response.probes ?? []) {
      const id = probe.service.includes('/') ? probe.service : idOf({ ...entry, name: probe.service });
      missed.delete(id);
      const reached = real.find(({ service }) => idOf(service) === id) ?? real[0]!;
      if (isFailedProbe(probe)) judgements.push(await this.unanswered(probeLine(probe), reached));
      else if (probe.status === 429 && probe.message)
        judgements.push({ state: 'starting', causes: [probeLine(probe)] });
    }
    if (judgements.length > 0) this.#clock.needsPolling = true;
    else this.verdict.passed.set(entry.probe!, [version, ...missed].join(' '));
    for (const { service } of real) if (!missed.has(idOf(service))) this.verdict.settled.add(idOf(service));
    const names = [...missed].map((id) => (id.startsWith(`${entry.namespace}/`) ? id.split('/')[1]! : id));
    if (names.length > 0) this.skip(entry, NO_EXAMPLE, ` to the Service ${someNames(names, MAX_CAUSES)}`);
    return judgements;
  }
}

export async function judgeEntryPoints(
  get: Get,
  entries: readonly EntryPoint[],
  services: Services,
  clock: Clock,
  passedBefore: Passed = new Map(),
): Promise<EntryVerdict> {
  const follower = new Follower(get, services, clock, passedBefore);
  const judged = new Map<string, [Subject, Judgement[]]>();
  const due: (() => Promise<unknown>)[] = [];
  const behindOthers = new Set(entries.flatMap(({ kind, backends }) => (kind === 'Service' ? [] : backends.map(idOf))));
  for (const entry of entries) {
    const { kind, namespace, name } = entry;
    if (kind === 'Service' && (behindOthers.has(idOf(entry)) || !(await follower.leadsNowhere(entry)))) continue;
    if (!judged.has(labelOf(entry))) judged.set(labelOf(entry), [{ kind, namespace, name }, []]);
    const [[, judgements], { missing, real }] = [judged.get(labelOf(entry))!, await follower.links(entry)];
    judgements.push(...missing);
    if (missing.length > 0 || real.length === 0) continue;
    if (entry.unavailable !== undefined) judgements.push(await follower.unanswered(entry.unavailable, real[0]!));
    if (entry.probe === undefined) continue;
    if (due.length < MAX_PROBED) due.push(async () => judgements.push(...(await follower.request(entry, real))));
    else follower.skip(entry, `one report requests only ${MAX_PROBED} objects. Check its namespace alone`);
  }
  const queue = due.values();
  const work = async (): Promise<void> => {
    for (const request of queue) await request();
  };
  await Promise.all(Array.from({ length: PROBES_AT_ONCE }, work));
  for (const [subject, judgements] of judged.values()) {
    const { state, causes = [] } = worstOf(judgements) ?? {};
    const distinct = [...new Set(causes)].slice(0, MAX_CAUSES);
    if (state) follower.verdict.findings.push({ ...subject, status: 'does not answer', state, causes: distinct });
  }
  return follower.verdict;
}
