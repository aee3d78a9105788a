/** An admission webhook on loopback that rejects and delays the writes of both clusters' controllers. */
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { pause, type Tree } from '../../e2e/api.ts';
import { authority } from '../../support/authority.ts';
import { succeeded } from './mirror.ts';
import type { Side, Site } from './site.ts';

/** Each is also a label. Only the namespaces that have it pay for the webhook's calls. */
const TARGETS = {
  'create-pods': ['CREATE', 'pods'],
  'update-pods': ['UPDATE', 'pods'],
  'delete-pods': ['DELETE', 'pods'],
  'bind-pods': ['CREATE', 'pods/binding'],
  'create-replicasets': ['CREATE', 'replicasets'],
  'update-replicasets': ['UPDATE', 'replicasets'],
  'create-claims': ['CREATE', 'persistentvolumeclaims'],
  'update-claims': ['UPDATE', 'persistentvolumeclaims'],
  'create-revisions': ['CREATE', 'controllerrevisions'],
  'update-job-status': ['UPDATE', 'jobs/status'],
  'create-events': ['CREATE', 'events'],
} as const;

export type Target = keyof typeof TARGETS;

export interface Rule {
  target: Target;
  /** Applies only to the site's `singledOut` pods. */
  isSelective?: boolean;
  /** Rejects with this status. */
  code?: number;
  /** The message differs for every attempt. */
  varies?: boolean;
  delayMs?: number;
}

/** The test, the garbage collector and the node controllers are exempt, since nothing can cut their backoff short. */
const CONTROLLERS = /:(deployment|replicaset|replication|statefulset|daemon-set|job)-controller$/;
/** A delay that doubles is this long by then, so it allows two more attempts in the window. */
const THINNED_MS = 8_000;
/** Upstream's delays start at 5 ms. On a busy machine the first attempts alone can take longer than `THINNED_MS`. */
const QUICK_ATTEMPTS = 7;
const WINDOW_MS = 12_000;
const TOO_MANY = 6;
/** How long a rejection must last, with nothing else happening, to show whether its retries thin out. */
export const LINGER_MS = THINNED_MS + WINDOW_MS;

const attempts = new Map<string, number[]>();
let rejections = 0;

/**
 * Any write to the namespace may rightly wake a controller, so only attempts long after the last one count.
 * On a busy machine the controller wakes late, so that time starts with its first attempt.
 */
function countAttempt(site: Site, write: string): void {
  const [key, now] = [`${site.side.name} ${site.namespace} ${write}`, Date.now()];
  const series = [...(attempts.get(key) ?? []).filter((time) => time >= site.lastWrite), now];
  const recent = series
    .slice(QUICK_ATTEMPTS)
    .filter((time) => time > Math.max(series[0]! + THINNED_MS, now - WINDOW_MS));
  attempts.set(key, series);
  site.rejected++;
  // After 15 failures, upstream's Deployment controller resets its backoff. A timer that is still due then starts over.
  if (site.side.name === 'reference' && /^\w+-replicasets /.test(write)) return;
  if (recent.length >= TOO_MANY) site.report(`retries do not thin out: ${write}, ${TOO_MANY} times in ${WINDOW_MS} ms`);
}

async function review(site: Site, target: string, request: Tree): Promise<Tree> {
  const { metadata } = request.object ?? request.oldObject;
  const isExempt = !['bind-pods', 'create-events'].includes(target) && !CONTROLLERS.test(request.userInfo.username);
  const applies = (rule: Rule): boolean =>
    !isExempt && rule.target === target && (!rule.isSelective || site.singledOut.has(metadata.uid));
  const rules = [...site.rules].filter(applies);
  const rejection = rules.find(({ code }) => code !== undefined);
  if (rejection !== undefined) {
    const name = target === 'create-pods' ? metadata.generateName : metadata.name;
    const node = request.object?.spec?.affinity?.nodeAffinity;
    if (target !== 'create-events') countAttempt(site, `${target} ${name}${node ? JSON.stringify(node) : ''}`);
    const message = rejection.varies ? `request ${++rejections} for ${metadata.name} is refused` : 'refused';
    return { allowed: false, status: { code: rejection.code, message } };
  }
  for (const { delayMs } of rules) {
    site.delayed++;
    await pause(delayMs!);
    site.delayed--;
    site.lastWrite = Date.now();
  }
  return { allowed: true };
}

export async function startWebhook(sides: readonly Side[]): Promise<void> {
  const issuer = await authority('trouble');
  const server = createServer(await issuer.issue(['127.0.0.1']), (incoming, outgoing) => {
    const [, name, target = ''] = incoming.url!.split(/[/?]/);
    const respond = async ({ apiVersion, kind, request }: Tree): Promise<void> => {
      const site = sides.find((side) => side.name === name)!.sites.get(request.namespace)!;
      const response = { uid: request.uid, ...(await review(site, target, request)) };
      outgoing.setHeader('Content-Type', 'application/json').end(JSON.stringify({ apiVersion, kind, response }));
    };
    void json(incoming).then(respond, () => outgoing.destroy());
  });
  server.keepAliveTimeout = 0;
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  for (const { name, api } of sides) {
    const webhooks = Object.entries(TARGETS).map(([target, [operation, resource]]) => ({
      name: `${target}.example.com`,
      clientConfig: { url: `https://127.0.0.1:${port}/${name}/${target}`, caBundle: btoa(issuer.certificate) },
      rules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: [operation], resources: [resource] }],
      namespaceSelector: { matchLabels: { [target]: 'true' } },
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      timeoutSeconds: 30,
    }));
    const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
    await succeeded(api.post(path, { metadata: { name: 'trouble' }, webhooks }));
  }
}
