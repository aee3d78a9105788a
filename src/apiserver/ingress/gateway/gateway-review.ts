/** What the edge makes of some Gateways of one namespace. */
import { at, text, textOr } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { keyPairFault } from '../../../machinery/certificates/key-pair.ts';
import { GATEWAY_CLASS, GATEWAY_CONTROLLER, GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../../machinery/meta/names.ts';
import { spend } from '../../../util/work-meter.ts';
import { namedAs } from '../../admission/lookup.ts';
import type { Problem } from '../../resources/pod-warnings.ts';
import { ownerOf } from '../owners.ts';
import { bounded } from '../plan.ts';
import { decoded, type RecordReader } from '../route-records.ts';
import { byNamespace } from '../services.ts';
import type { Compiled } from '../table.ts';
import type { GatewaySpec, Listener } from './gateway-spec.ts';
import type { GatewayKinds } from './kinds.ts';
import { readGrants } from './references.ts';
import { isProblem, type Name, type ReviewSource } from './review-source.ts';
import { refusalProblem } from './route-plan.ts';
import { ignored } from './route-spec.ts';
import { quoted } from './schemas.ts';

const KEY_PAIR_STEPS = 200_000;
const UNUSED = ignored(
  "the certificates in certificateRefs are not used: the edge serves HTTPS with the deployment's own",
);

export interface ListenerReview {
  listener: Listener;
  attachedRoutes: number;
  certificateFault: Problem | undefined;
}

export interface GatewayReview {
  gateway: KubeObject;
  /** Undefined for a Gateway of another class. */
  listeners: ListenerReview[] | undefined;
  /** Why it is not accepted. */
  rejection: Problem | undefined;
  names: Name[];
  problems: Problem[];
}

function isKeyPair(secret: KubeObject): boolean {
  spend(KEY_PAIR_STEPS);
  const [certificate, key] = ['tls.crt', 'tls.key'].map((name) => atob(text(at(secret, 'data', name))));
  return keyPairFault(certificate!, key!) === undefined;
}

/** As the specification asks, although the edge uses none of them. A Secret is read only if the Gateway may use it. */
async function certificateFaults(
  reader: RecordReader,
  kinds: GatewayKinds,
  gateway: GatewaySpec,
): Promise<Map<Listener, Problem>> {
  const from = { group: GATEWAY_GROUP, kind: 'Gateway', namespace: gateway.namespace };
  const targetOf = ({ group, kind, namespace, name }: JsonObject) => ({
    group: text(group),
    kind: textOr(kind, 'Secret'),
    namespace: textOr(namespace, from.namespace),
    name: text(name),
  });
  const all = gateway.listeners.flatMap((listener) =>
    listener.certificateRefs.map((ref) => ({ listener, ...targetOf(ref) })),
  );
  const named = all.filter(
    ({ namespace, name }) => dnsLabelErrors(namespace).length + dnsSubdomainErrors(name).length === 0,
  );
  const grants = await readGrants(
    reader,
    kinds,
    named.map(({ namespace }) => namespace).filter((one) => one !== from.namespace),
  );
  const isSecret = ({ group, kind }: (typeof all)[number]): boolean => group === '' && kind === 'Secret';
  const readable = named.filter((one) => isSecret(one) && grants.permits(from, one));
  const lists = [
    ...byNamespace(
      '',
      readable.map(({ namespace, name }) => `${namespace}/${name}`),
    ),
  ].map(([namespace, names]) =>
    reader.list({ prefix: `/registry/secrets/${namespace}/`, selector: namedAs([...new Set(names)]) }),
  );
  const records = (await Promise.all(lists)).flat();
  const valid = reader.compute(() => new Set(records.filter((one) => isKeyPair(decoded(one))).map(({ key }) => key)));
  const faultOf = (one: (typeof all)[number]): Problem | undefined => {
    const what = `the certificate ${quoted(one.name)} of listener ${quoted(one.listener.name)}`;
    if (!grants.permits(from, one))
      return {
        reason: 'RefNotPermitted',
        message: `no ReferenceGrant in the namespace ${quoted(one.namespace)} permits ${what}`,
      };
    if (isSecret(one) && valid.has(`/registry/secrets/${one.namespace}/${one.name}`)) return undefined;
    return { reason: 'InvalidCertificateRef', message: `${what} is not a Secret with a certificate and its key` };
  };
  return new Map(
    all.toReversed().flatMap((one) => [faultOf(one) ?? []].flat().map((fault) => [one.listener, fault] as const)),
  );
}

/** Only accepted routes count. */
function attachedCounts(compiled: Compiled | Problem, name: string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { plan, placements } of isProblem(compiled) ? [] : compiled.placed.routes.values())
    for (const listener of placements.find(({ gateway }) => gateway.name === name)?.listeners ?? [])
      if (plan.rules.some(({ rule }) => !rule.refusal)) counts.set(listener.name, (counts.get(listener.name) ?? 0) + 1);
  return counts;
}

async function reviewOwn(source: ReviewSource, gateway: KubeObject, spec: GatewaySpec): Promise<GatewayReview> {
  const { namespace: home, name, isShared, refusal } = spec;
  const [compiled, owner] = [await source.table(home), ownerOf('Gateway', name)];
  const faults = await source.read((reader) => certificateFaults(reader, source.kinds, spec));
  const counts = attachedCounts(compiled, name);
  const listeners = spec.listeners.map((listener) => ({
    listener,
    attachedRoutes: counts.get(listener.name) ?? 0,
    certificateFault:
      faults instanceof Map
        ? faults.get(listener)
        : { reason: 'InvalidCertificateRef', message: 'the Gateway has too many certificates to check' },
  }));
  const rejection = spec.fault ?? (isProblem(compiled) ? compiled : undefined);
  const labels = isProblem(compiled) ? [] : [...(compiled.table.labels.get(owner) ?? [])];
  const problems = [
    rejection,
    refusal && refusalProblem(refusal),
    ...((!isProblem(compiled) && compiled.placed.gateways.get(name)) || []),
    ...listeners.flatMap(({ listener, certificateFault }) => [
      listener.fault,
      listener.kindsFault,
      certificateFault,
      ...listener.options.problems,
    ]),
    spec.listeners.some(({ certificateRefs }) => certificateRefs.length > 0) && UNUSED,
    ...spec.annotations.problems,
    ...source.noAddress,
  ];
  return {
    gateway,
    listeners,
    rejection,
    names: labels.flatMap(([host, label]) => source.named({ host, label, path: '/', home, owner, isShared })),
    problems: bounded(problems.flatMap((one) => one || [])),
  };
}

function otherClassProblem(className: string): Problem {
  const remedy = `Set spec.gatewayClassName to "${GATEWAY_CLASS}", or create that GatewayClass with the controller "${GATEWAY_CONTROLLER}"`;
  return {
    reason: 'OtherClass',
    message: `Gunwale does not serve this Gateway, because its class is ${quoted(className)}. ${remedy}`,
  };
}

export async function reviewGateways(
  source: ReviewSource,
  namespace: string,
  gateways: KubeObject[],
): Promise<GatewayReview[]> {
  if (gateways.length === 0) return [];
  const parents = await source.parents(namespace);
  const reviews: GatewayReview[] = [];
  for (const gateway of gateways) {
    const name = gateway.metadata.name!;
    const [spec, className] = isProblem(parents) ? [] : [parents.gateways.get(name), parents.others.get(name)];
    const problems = isProblem(parents) ? [parents] : className === undefined ? [] : [otherClassProblem(className)];
    const other = { gateway, listeners: undefined, rejection: undefined, names: [], problems };
    reviews.push(spec ? await reviewOwn(source, gateway, spec) : other);
  }
  return reviews;
}
