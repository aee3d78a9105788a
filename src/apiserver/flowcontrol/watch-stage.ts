/**
 * After a deploy every client resumes all of its watches at once, and one that is opening takes several times the memory of
 * an open one. So watches pass two gates. The first holds them until there is room to authenticate them, which takes long
 * in a new isolate. The second knows their users, and shares the openings fairly.
 */
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { tooManyRequests } from '../../machinery/status/status.ts';
import type { Filter } from '../audit/filter.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { endsOnce } from '../request/ends-once.ts';
import { peekRequestInfo } from '../request/info.ts';
import { accountOf } from '../tenants/client-account.ts';
import { credentialSuffixOf, groupOf, holderOf } from './limits/shares.ts';
import { type Applicant, WatchGate } from './watch-gate.ts';

/** One cluster alone gets half of each. */
const arrivals = new WatchGate({ running: 128, waiting: 6_000 });
const openings = new WatchGate({ running: 64, waiting: 4_000 });
/** Rejected watches return at different times, up to this many seconds later. */
const MAX_RETRY_SECONDS = 5;
/** Spares other requests a second parse. A watch that it misses still meets the second gate. */
const LIKE_WATCH = /[?&]watch=|\/watch\//;

/** Ends a request's turn at the first gate. */
const arrived = new WeakMap<AbortSignal, () => void>();

function rejection(): Error {
  const seconds = 1 + Math.floor(Math.random() * MAX_RETRY_SECONDS);
  return tooManyRequests('too many watches are opening at once, please try again later', seconds);
}

/** Runs `work` in its turn, and passes it the function that ends the turn early. */
function through<T>(
  gate: WatchGate,
  applicant: Applicant,
  signal: AbortSignal,
  work: (end: () => void) => Promise<T>,
  reject: () => Error,
): Promise<T> {
  const turn = gate.enter(applicant);
  const end = endsOnce(signal, turn.end);
  const run = async (isAdmitted: boolean): Promise<T> => (isAdmitted ? work(end) : Promise.reject(reject()));
  return (turn.admitted?.then(run) ?? run(true)).finally(end);
}

/**
 * The first gate. `clusterOf` returns undefined for a name that the isolate does not know, because anybody can invent those. Clients
 * are told apart by their credentials, unverified: one that is false ends its turn at once.
 */
export function paceArrival(
  request: ClientRequest,
  clusterOf: () => string | undefined,
  serve: () => Promise<Response>,
): Promise<Response> {
  if (!LIKE_WATCH.test(request.url) || peekRequestInfo(request)?.verb !== 'watch') return serve();
  const work = (end: () => void): Promise<Response> => {
    arrived.set(request.signal, end);
    return serve().finally(() => arrived.delete(request.signal));
  };
  const account = ['', credentialSuffixOf(request)];
  const cluster = clusterOf() ?? '';
  return through(arrivals, { account, holder: cluster, group: cluster }, request.signal, work, rejection);
}

/** The second gate. Watches wait here before they take what other requests need: the rate limit, seats or memory. */
export const watchPacing: Filter = ({ config }) => {
  const { uid } = config.tenant;
  return (c, next) => {
    if (c.get('info').verb !== 'watch') return next();
    const [user, { signal }] = [c.get('user'), c.req.raw];
    const holder = user.name === ANONYMOUS ? `${uid}/anonymous` : (holderOf(uid, user, config) ?? uid);
    const applicant = { account: accountOf(user), holder, group: groupOf(uid, user, config) };
    arrived.get(signal)?.();
    return through(openings, applicant, signal, next, () => {
      c.get('observed').terminated = true;
      return rejection();
    });
  };
};
