import type { RequestInfo, UserInfo } from '../../machinery/api/identity.ts';
import { ANONYMOUS, AUTHENTICATED, UNAUTHENTICATED } from '../../machinery/api/identity.ts';
import { domainPathFaults } from '../../machinery/meta/checks.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../machinery/meta/names.ts';
import { badRequest, StatusError } from '../../machinery/status/status.ts';
import { aggregate } from '../../util/go-strings.ts';
import { attributesOf, forbiddenError } from '../authz/attributes.ts';
import { authorize } from '../authz/index.ts';
import type { ImpersonationMetrics } from '../metrics/impersonation-metrics.ts';
import type { Attributes, Verdict } from '../policy/authorizer.ts';
import type { PolicyBundle } from '../policy/bundle.ts';
import type { RequestPolicy } from '../policy/guard.ts';
import type { ClientHeaders } from '../request/client-request.ts';
import { repeatedValues } from '../request/repeated.ts';
import type { ModeMemory } from './impersonation-memory.ts';
import { extraKey } from './request-header.ts';

const GROUP = 'authentication.k8s.io';
const PREFIX = 'impersonate-';
const EXTRA_PREFIX = `${PREFIX}extra-`;
/** From this many values on, one check for all of them is tried first. */
const MANY = 4;

/** The headers of one request, before defaults. */
interface Wanted {
  name: string;
  uid: string;
  groups: string[];
  extra: Record<string, string[]>;
}

const quote = (s: string) => JSON.stringify(s);
const goList = (list: string[]) => (list.length === 0 ? '[]string(nil)' : `[]string{${list.map(quote).join(', ')}}`);

/** The wanted user in the notation that clients see in the refusal. */
function describe({ name, uid, groups, extra }: Wanted): string {
  const entries = Object.keys(extra)
    .sort()
    .map((k) => `${quote(k)}:${goList(extra[k]!)}`);
  const map = entries.length === 0 ? 'map[string][]string(nil)' : `map[string][]string{${entries.join(', ')}}`;
  return `&user.DefaultInfo{Name:${quote(name)}, UID:${quote(uid)}, Groups:${goList(groups)}, Extra:${map}}`;
}

/** Reads the Impersonate-* headers; undefined without any. Throws 400 for some without a user. */
function wantedUser(headers: ClientHeaders): Wanted | undefined {
  const given = [...headers.keys()].filter((name) => name.startsWith(PREFIX));
  if (given.length === 0) return undefined;
  const group = headers.get('impersonate-group');
  const wanted: Wanted = {
    name: headers.get('impersonate-user') ?? '',
    uid: headers.get('impersonate-uid') ?? '',
    groups: group === null ? [] : repeatedValues(group),
    extra: {},
  };
  for (const name of given) {
    if (!name.startsWith(EXTRA_PREFIX)) continue;
    const key = extraKey(name.slice(EXTRA_PREFIX.length).toLowerCase());
    const known = Object.hasOwn(wanted.extra, key) ? wanted.extra[key]! : [];
    Object.defineProperty(wanted.extra, key, {
      value: [...known, ...repeatedValues(headers.get(name) ?? '')],
      enumerable: true,
      configurable: true,
    });
  }
  if (wanted.name !== '') return wanted;
  if (wanted.uid === '' && wanted.groups.length === 0 && Object.keys(wanted.extra).length === 0) return undefined;
  throw badRequest(`requested ${describe(wanted)} without impersonating a user name`);
}

/** The namespace and name in a service account's user name. */
function serviceAccountOf(name: string): [string, string] | undefined {
  const parts = name.startsWith('system:serviceaccount:') ? name.split(':').slice(2) : [];
  const [namespace = '', account = ''] = parts;
  const isValid = parts.length === 2 && dnsLabelErrors(namespace).length + dnsSubdomainErrors(account).length === 0;
  return isValid ? [namespace, account] : undefined;
}

/** The node in a node's user name. */
function nodeOf(name: string): string | undefined {
  const node = name.startsWith('system:node:') ? name.slice('system:node:'.length) : '';
  return dnsSubdomainErrors(node).length === 0 ? node : undefined;
}

/** One way to be allowed to impersonate: which wanted users it is for, and by which verb. */
interface Mode {
  verb: string;
  /** Constrained modes (KEP-5284) also need `impersonate-on:MODE:VERB` for the request itself. */
  on?: string;
  applies: (wanted: Wanted, requestor: UserInfo) => boolean;
  /** The user that authorization sees as the requestor. */
  asked?: (requestor: UserInfo) => UserInfo;
}

const onlyName = ({ uid, groups, extra }: Wanted) =>
  uid === '' && groups.length === 0 && Object.keys(extra).length === 0;
const constrained = (mode: string, applies: Mode['applies']): Mode => ({
  verb: `impersonate:${mode}`,
  on: `impersonate-on:${mode}`,
  applies,
});
const NODE_NAME = 'authentication.kubernetes.io/node-name';

const legacy: Mode = { verb: 'impersonate', applies: () => true };
const constrainedModes: readonly Mode[] = [
  {
    ...constrained('associated-node', (wanted, requestor) => {
      const node = nodeOf(wanted.name);
      const own = requestor.extra[NODE_NAME];
      const associated = serviceAccountOf(requestor.name) !== undefined && own?.length === 1 && own[0] === node;
      return onlyName(wanted) && node !== undefined && associated;
    }),
    asked: (requestor) => ({
      ...requestor,
      extra: { 'authentication.kubernetes.io/associated-node-keys': Object.keys(requestor.extra).sort() },
    }),
  },
  constrained('arbitrary-node', (wanted) => onlyName(wanted) && nodeOf(wanted.name) !== undefined),
  constrained('serviceaccount', (wanted) => onlyName(wanted) && serviceAccountOf(wanted.name) !== undefined),
  constrained('user-info', (w) => nodeOf(w.name) === undefined && serviceAccountOf(w.name) === undefined),
];

type Check = (attributes: Attributes) => Promise<Verdict>;

/** One impersonation under one mode: throws the 403 of the first thing that is not allowed. */
class Attempt {
  readonly #mode: Mode;
  readonly #wanted: Wanted;
  readonly #requestor: UserInfo;
  readonly #allowed: Check;

  constructor(mode: Mode, wanted: Wanted, requestor: UserInfo, check: Check) {
    this.#mode = mode;
    this.#wanted = wanted;
    this.#requestor = mode.asked?.(requestor) ?? requestor;
    this.#allowed = check;
  }

  async run(request: Attributes): Promise<UserInfo> {
    if (this.#mode.on !== undefined) {
      await this.#require({ ...request, user: this.#requestor, verb: `${this.#mode.on}:${request.verb}` });
    }
    const groups = await this.#name();
    const { name, uid, extra } = this.#wanted;
    if (uid !== '') await this.#require(this.#attributes({ group: GROUP, resource: 'uids', name: uid }));
    await this.#groups();
    await this.#extra();
    const implied = name === ANONYMOUS ? UNAUTHENTICATED : groups.includes(UNAUTHENTICATED) ? undefined : AUTHENTICATED;
    const all = implied === undefined || groups.includes(implied) ? groups : [...groups, implied];
    return { name, ...(uid === '' ? {} : { uid }), groups: all, extra };
  }

  #attributes(of: Pick<Attributes, 'group' | 'resource' | 'name'> & Partial<Attributes>): Attributes {
    const version = 'v1';
    const { verb } = this.#mode;
    return {
      user: this.#requestor,
      verb,
      isResourceRequest: true,
      path: '',
      version,
      subresource: '',
      namespace: '',
      ...of,
    };
  }

  async #require(attributes: Attributes): Promise<void> {
    const { decision, reason, error } = await this.#allowed(attributes);
    if (decision !== 'allow') throw forbiddenError(attributes, [error, reason].filter(Boolean).join(': '));
  }

  get #isConstrained(): boolean {
    return this.#mode.on !== undefined;
  }

  /** Users and groups belong to the core group in the old mode, to authentication.k8s.io in the constrained ones. */
  get #group(): string {
    return this.#isConstrained ? GROUP : '';
  }

  /** Checks the name, and gives the groups: those asked for, or those that a name of its kind has. */
  async #name(): Promise<string[]> {
    const { name, groups } = this.#wanted;
    const account = serviceAccountOf(name);
    if (account !== undefined) {
      const [namespace, accountName] = account;
      await this.#require(
        this.#attributes({ group: this.#group, resource: 'serviceaccounts', name: accountName, namespace }),
      );
      return groups.length > 0 ? groups : ['system:serviceaccounts', `system:serviceaccounts:${namespace}`];
    }
    const node = this.#isConstrained ? nodeOf(name) : undefined;
    if (node !== undefined) {
      const asked = this.#mode.asked === undefined ? node : '*';
      await this.#require(this.#attributes({ group: this.#group, resource: 'nodes', name: asked }));
      return ['system:nodes'];
    }
    await this.#require(this.#attributes({ group: this.#group, resource: 'users', name }));
    return groups;
  }

  async #groups(): Promise<void> {
    const { groups } = this.#wanted;
    const of = (name: string) => this.#attributes({ group: this.#group, resource: 'groups', name });
    if (this.#isConstrained) {
      if (groups.includes('')) throw forbiddenError(of(''), 'impersonating the empty string group is not allowed');
      if (groups.includes('system:masters')) {
        throw forbiddenError(of('system:masters'), 'impersonating the system:masters group is not allowed');
      }
      if (groups.length >= MANY && (await this.#allowed(of('*'))).decision === 'allow') return;
    }
    for (const group of groups) await this.#require(of(group));
  }

  async #extra(): Promise<void> {
    const pairs = pairsOf(this.#wanted);
    const of = (subresource: string, name: string) =>
      this.#attributes({ group: GROUP, resource: 'userextras', subresource, name });
    if (this.#isConstrained) {
      const fault = extraFault(pairs);
      if (fault !== undefined) throw forbiddenError(of('', ''), fault);
      if (pairs.length >= MANY && (await this.#allowed(of('*', '*'))).decision === 'allow') return;
    }
    for (const [key, value] of pairs) await this.#require(of(key, value));
  }
}

const pairsOf = ({ extra }: Wanted) =>
  Object.entries(extra).flatMap(([key, all]) => all.map((value) => [key, value] as const));

/** Why the constrained forms do not take what is extra. */
function extraFault(pairs: readonly (readonly [string, string])[]): string | undefined {
  for (const [key, value] of pairs) {
    if (key === '') return 'impersonating the empty string key in extra is not allowed';
    const faults = domainPathFaults('extra.key', key).map(({ field, message }) => `${field}: ${message}`);
    if (faults.length > 0) return `impersonating an invalid key in extra is not allowed: ${aggregate(faults)}`;
    if (key !== key.toLowerCase()) return `impersonating a non-lowercase key in extra is not allowed: ${quote(key)}`;
    if (value === '') return 'impersonating the empty string value in extra is not allowed';
  }
  return undefined;
}

/** The outcome of the impersonation stage. */
export interface Impersonation {
  user: UserInfo;
  /** The verb of the constrained mode that allowed it; empty for the legacy one. */
  constraint: string;
}

/** The modes in their default order, except that the one with that verb comes first. */
const startingWith = (modes: readonly Mode[], verb: string): Mode[] => [
  ...modes.filter((mode) => mode.verb === verb),
  ...modes.filter((mode) => mode.verb !== verb),
];

/**
 * The impersonation stage; undefined without such headers. The mode that last succeeded for the requestor is tried first,
 * then the constrained modes, then the verb `impersonate`. When none allows it, the refusal is the first one's. Without
 * `memory` there is only that verb. Throws 400 for headers without a user.
 */
export async function impersonate(
  headers: ClientHeaders,
  requestor: UserInfo,
  info: RequestInfo,
  policy: RequestPolicy,
  memory: ModeMemory | undefined,
  metrics?: ImpersonationMetrics,
): Promise<Impersonation | undefined> {
  const wanted = wantedUser(headers);
  if (wanted === undefined) return undefined;
  const start = Date.now();
  try {
    const outcome = await tryModes(wanted, attributesOf(requestor, info), policy, memory, metrics);
    metrics?.attempts.count(outcome.constraint || legacy.verb, true, Date.now() - start);
    return outcome;
  } catch (error) {
    metrics?.attempts.count('', false, Date.now() - start);
    throw error;
  }
}

async function tryModes(
  wanted: Wanted,
  request: Attributes,
  policy: RequestPolicy,
  memory: ModeMemory | undefined,
  metrics: ImpersonationMetrics | undefined,
): Promise<Impersonation> {
  const { user: requestor } = request;
  const attempt = (mode: Mode, bundle: PolicyBundle): Promise<UserInfo> => {
    const check: Check = async (attributes) => {
      const start = Date.now();
      const verdict = await authorize(attributes, policy.data(bundle));
      metrics?.checks.count(mode.verb, verdict.decision === 'allow', Date.now() - start);
      return verdict;
    };
    return new Attempt(mode, wanted, requestor, check).run(request);
  };
  if (memory === undefined) return { user: await policy.decide((bundle) => attempt(legacy, bundle)), constraint: '' };
  const modes = [...constrainedModes, legacy].filter(({ applies }) => applies(wanted, requestor));
  const last = await memory.recent(requestor.name);
  const { user, mode } = await policy.decide(async (bundle) => {
    const refusals = new Map<Mode, StatusError>();
    for (const mode of startingWith(modes, last)) {
      try {
        return { user: await attempt(mode, bundle), mode };
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        refusals.set(mode, error);
      }
    }
    throw refusals.get(startingWith(modes, await memory.current(requestor.name))[0]!);
  });
  if (mode.verb !== last) await memory.record(requestor.name, mode.verb);
  return { user, constraint: mode === legacy ? '' : mode.verb };
}
