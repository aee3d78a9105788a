/** Checks the zone of the ingress domain. The Worker serves these pages by itself, so they need no node. */
import { PROBE_LABEL, PROBED_STATUSES, probePage } from '../../../protocol/edge.ts';
import { IngressError, type IngressProbe, requireIngressPage, unknownHostPage } from '../../shared/ingress-probe.ts';
import type { Outcome } from '../result.ts';
import { CHANGED_STATUS, caught, onEdge, replacedBodies, USER_AGENTS } from './edge.ts';
import type { FullCheck, TemporaryCluster } from './temporary-cluster.ts';

const STEPS: readonly IngressError['step'][] = ['dns', 'certificate', 'page'];

const failureOf = (request: Promise<void>): Promise<IngressError | undefined> => caught(IngressError, request);

/** Fails only at its own step, so that one cause is reported once. */
const atStep = (
  step: IngressError['step'],
  [subject, assumed]: [string, string],
  rest: (cluster: TemporaryCluster, probe: IngressProbe) => Promise<Outcome>,
): FullCheck =>
  onEdge(async (cluster, { ingressDomain }) => {
    if (ingressDomain === null) return { skipped: 'this deployment has no --ingress-domain' };
    const probe = { domain: ingressDomain, connection: cluster.system.target };
    const failure = await failureOf(requireIngressPage(probe, unknownHostPage(probe)));
    if (failure !== undefined && STEPS.indexOf(failure.step) < STEPS.indexOf(step))
      return { skipped: `the check ingress ${failure.step} fails` };
    cluster.observe(subject, assumed, failure?.step === step ? 'none' : assumed);
    if (failure?.step === step) throw failure;
    return rest(cluster, probe);
  });

export const ingressDns: FullCheck = atStep(
  'dns',
  ['DNS record', 'a wildcard'],
  async (_, { domain }) => `a random name below ${domain} leads to a server`,
);

export const ingressCertificate: FullCheck = atStep(
  'certificate',
  ['valid certificate', 'a wildcard'],
  async (_, { domain }) => `the certificate covers *.${domain}`,
);

export const ingressPages: FullCheck = atStep('page', ['route to the Worker', 'a wildcard'], async (cluster, probe) => {
  const failures: (IngressError | undefined)[] = [];
  const replaced: string[] = [];
  for (const status of PROBED_STATUSES) {
    const page = { label: PROBE_LABEL + status, status: Number(status), remedy: CHANGED_STATUS };
    const isKept = (await failureOf(requireIngressPage(probe, { ...page, text: probePage(status)! }))) === undefined;
    cluster.observe(`body of a ${status}`, 'kept', isKept ? 'kept' : 'replaced');
    if (isKept) continue;
    replaced.push(status);
    failures.push(await failureOf(requireIngressPage(probe, page)));
  }
  const blocked: string[] = [];
  for (const userAgent of USER_AGENTS) {
    failures.push(await failureOf(requireIngressPage({ ...probe, userAgent }, unknownHostPage(probe))));
    if (failures.at(-1)) blocked.push(userAgent.split('/')[0]!);
  }
  cluster.observe('blocked user agents', 'none', blocked.join(', ') || 'none');
  const failure = failures.find(Boolean);
  if (failure !== undefined) throw failure;
  if (replaced.length > 0) return replacedBodies(replaced);
  return `Gunwale's pages for 404, ${PROBED_STATUSES.join(' and ')} arrived, also for scripts`;
});
