import { type KeyspaceView, unauthenticatedBudget, wrap } from '../../keyspace/shared/view.ts';
import { ANONYMOUS, type RequestInfo, type UserInfo } from '../../machinery/api/identity.ts';
import { ROUTE_REPORT_PATH } from '../../machinery/meta/gateway.ts';
import { INGRESS_LINKS_PATH, INGRESS_NAMES_PATH, INGRESS_STATE_PATH } from '../../machinery/meta/ingress.ts';
import { INGRESS_PROBES_PATH, WEBHOOK_PROBES_PATH, WEBHOOKS_PATH } from '../../machinery/meta/probes.ts';
import { forbiddenPath } from '../../machinery/status/status.ts';
import { isHostPath } from '../../protocol/services/node-host.ts';
import { isAgentPath } from '../../protocol/services/tunnel.ts';
import { causesOf, fenceOf } from '../../protocol/storage/fence.ts';
import { sleep as realSleep } from '../../util/delay.ts';
import { type Filter, timed } from '../audit/filter.ts';
import { policySizeCheck } from '../flowcontrol/limits/policy-size.ts';
import { unreachable } from '../outbound/index.ts';
import type { Verdict } from '../policy/authorizer.ts';
import { RequestPolicy } from '../policy/guard.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { refuse } from '../request/stage.ts';
import { isSignInPath, NAMESPACES_PATH } from '../tenants/sign-in.ts';
import type { Deployment } from '../tenants/tenant.ts';
import { attributesOf } from './attributes.ts';
import { authorizerChain } from './chain.ts';
import { authorizeClusterRequest, isClusterRequest } from './cluster-owner.ts';
import { requireAllowed } from './index.ts';
import { nodeOf } from './node.ts';

const AUTHORIZED_BY_HANDLER: ReadonlySet<string> = new Set([
  INGRESS_LINKS_PATH,
  INGRESS_NAMES_PATH,
  INGRESS_PROBES_PATH,
  ROUTE_REPORT_PATH,
  WEBHOOKS_PATH,
  WEBHOOK_PROBES_PATH,
]);

/** A token is made from several objects, and a node's get is authorized from its pods. */
const readsInSteps = ({ verb, resource, subresource }: RequestInfo, user: UserInfo): boolean =>
  subresource === ''
    ? verb === 'get' && resource !== '' && nodeOf(user) !== undefined
    : resource === 'serviceaccounts' && subresource === 'token';

/** A write that another request sends has not released the lock of this one. */
function throughGate(view: KeyspaceView, { writeGate }: ClientRequest): KeyspaceView {
  if (writeGate === undefined) return view;
  const { records, replicas } = view;
  const propose: KeyspaceView['records']['propose'] = (batch, policyRevision) =>
    writeGate(batch, policyRevision, (...sent) => records.propose(...sent)).finally(() => replicas.unlock());
  return { ...view, records: wrap(records, { propose }) };
}

export const policy: Filter<{ settingsRevision?: number; loopback?: UserInfo }> = ({
  config,
  settingsRevision,
  loopback,
  keep,
  now,
  outbound = unreachable,
  sleep = realSleep,
}) => {
  const chain = authorizerChain(config.authorization, { outbound, sleep }, now, config);
  const anonymousBudget = unauthenticatedBudget();
  return async (c, next) => {
    const budget = c.get('user').name === ANONYMOUS ? anonymousBudget : undefined;
    const checkPolicyWrite = policySizeCheck(config.limits, c.get('info'), loopback !== undefined);
    const sharesRound = readsInSteps(c.get('info'), c.get('user'));
    const options = {
      budget,
      sharesRound,
      checkPolicyWrite,
      credential: c.get('credential'),
      issued: c.get('issued'),
      obtainedWith: c.get('obtainedWith'),
      keep,
      now,
    };
    const keyspace = throughGate(c.get('keyspace'), c.req.raw);
    c.set('policy', await RequestPolicy.open(c.get('tenant'), keyspace, chain, options));
    if (loopback) c.get('policy').pinFence(fenceOf(c.req.raw.headers), causesOf(c.req.raw.headers));
    if (settingsRevision !== undefined) c.get('policy').pinSettings(settingsRevision);
    await next();
  };
};

export const authorization: Filter<{ deployment?: Deployment }> =
  ({ deployment }) =>
  async (c, next) => {
    const record = c.get('audit');
    const told = (verdict: Verdict) => record?.authorized(verdict);
    const [user, info] = [c.get('user'), c.get('info')];
    const { issued } = c.get('policy');
    if (issued?.host !== undefined) {
      const isAllowed = isHostPath(info.route);
      told({ decision: isAllowed ? 'allow' : 'deny', reason: "the credential is a node host's" });
      return isAllowed ? next() : refuse(forbiddenPath('the credential of a node host can only join nodes'));
    }
    if ((issued?.node ?? issued?.join) !== undefined && isAgentPath(info.route)) {
      told({ decision: 'allow', reason: "the credential is an agent's" });
      return next();
    }
    if (issued !== undefined && isSignInPath(info.route)) {
      told({ decision: 'allow', reason: 'an issued credential may sign in to the console' });
      return next();
    }
    if (info.route === INGRESS_STATE_PATH && user.name !== ANONYMOUS) {
      told({ decision: 'allow', reason: 'any user may ask whether the cluster serves Ingresses' });
      return next();
    }
    if (info.route === NAMESPACES_PATH && user.name !== ANONYMOUS) {
      told({ decision: 'allow', reason: 'any user may ask where it has roles' });
      return next();
    }
    if (AUTHORIZED_BY_HANDLER.has(info.route) && user.name !== ANONYMOUS) {
      told({ decision: 'allow', reason: 'the handler authorizes it, by the objects that it concerns' });
      return next();
    }
    const authorize = deployment !== undefined && isClusterRequest(info) ? authorizeClusterRequest : requireAllowed;
    const work = authorize(attributesOf(user, info), c.get('policy'), told);
    await timed(record, 'authorization', work.catch(refuse));
    return next();
  };
