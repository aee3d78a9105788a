import { LRUCache } from 'lru-cache';
import { ANONYMOUS, type UserInfo } from '../../../machinery/api/identity.ts';
import type { StatusError } from '../../../machinery/status/status.ts';
import { NoSpaceError } from '../../../protocol/storage/keyspace.ts';
import { sleep as realSleep } from '../../../util/delay.ts';
import type { Account } from '../../../util/fair-shares.ts';
import type { MemoryShare } from '../../../util/memory-share.ts';
import { TokenBucket } from '../../../util/token-bucket.ts';
import type { Filter } from '../../audit/filter.ts';
import { endsOnce } from '../../request/ends-once.ts';
import type { Observed } from '../../request/stage.ts';
import { afterBody } from '../../request/streamed-response.ts';
import { accountOf } from '../../tenants/client-account.ts';
import { rateExceeded, shareExceeded, storageExceeded } from './errors.ts';
import { isolateSeats } from './seats.ts';
import { ClassMemoryShare, GroupedMemoryShare, groupOf, holderOf, tokenSuffixOf } from './shares.ts';
import { Throttle, type Ticket } from './throttle.ts';

/** A 429 is held back this long, which slows down clients that ignore Retry-After. */
const REJECTION_DELAY_MS = 500;
/** Bounds the responses that the isolate holds back. */
const delayedRejections = new TokenBucket(500, 1);

/** Three for a cluster; in `system`, two for each recent user. */
const MAX_ALLOWANCES = 1_024;

interface Allowance {
  throttle: Throttle;
  memory: MemoryShare;
  classes: Map<string, MemoryShare>;
}

function memoryOf({ memory, classes }: Allowance, [name = '']: Account): MemoryShare {
  const share = classes.get(name) ?? new ClassMemoryShare(memory);
  classes.set(name, share);
  return share;
}

/** The operator's limits. They come before priority and fairness, which a cluster's own administrators configure. */
export const limits: Filter<{ loopback?: UserInfo }> = ({ config, loopback, now, sleep = realSleep }) => {
  if (config.limits === undefined || loopback !== undefined) return (_, next) => next();
  const { requestsPerSecond, storage } = config.limits;
  const { uid } = config.tenant;
  // Not `max`, which allocates all entries up front.
  const allowances = new LRUCache<string, Allowance>({ maxSize: MAX_ALLOWANCES, sizeCalculation: () => 1 });
  /** A revoked token passes this stage, and fails only with the request's read or write. */
  const revoked = new LRUCache<string, true>({ max: 64 });

  function allowanceOf(holder: string, group: string): Allowance {
    const known = allowances.get(holder);
    if (known !== undefined) return known;
    const made = {
      throttle: new Throttle(requestsPerSecond),
      memory: new GroupedMemoryShare(group),
      classes: new Map(),
    };
    allowances.set(holder, made);
    return made;
  }

  async function reject(observed: Observed, error: StatusError): Promise<never> {
    observed.terminated = true;
    if (delayedRejections.take(Date.now())) await sleep(REJECTION_DELAY_MS);
    throw error;
  }

  async function waitFor(ticket: Ticket): Promise<void> {
    for (let reached = ticket.arrivedAt; ticket.startsAt !== undefined && ticket.startsAt - reached >= 1;) {
      const delay = ticket.startsAt - reached;
      reached = ticket.startsAt;
      await sleep(delay);
    }
  }

  return async (c, next) => {
    const { method, signal } = c.req.raw;
    const headers = c.get('unfilteredHeaders') ?? c.req.raw.headers;
    const token = tokenSuffixOf(headers);
    const isKnown = c.get('user').name !== ANONYMOUS && !revoked.has(token);
    const client = isKnown ? holderOf(uid, c.get('user'), config) : `${uid}/unauthenticated`;
    if (client === undefined) return next();
    // Deletions and unauthenticated requests are counted apart from the rest.
    const holder = isKnown && method === 'DELETE' ? `deletions/${client}` : client;
    const [group, account] = [groupOf(uid, c.get('user'), config), accountOf(c.get('user'))];
    const allowance = allowanceOf(holder, group);
    const { throttle } = allowance;
    const releaseSeat = isolateSeats.takeFor(account, holder, group);
    if (releaseSeat === undefined) return reject(c.get('observed'), shareExceeded('concurrent requests'));
    const release = endsOnce(signal, releaseSeat);
    // Watches are a class of their own, so that a node's lease does not wait behind that node's watches.
    const paced = c.get('info').verb === 'watch' ? ['watches', ...account] : account;
    const ticket = throttle.reserve(paced, now().getTime());
    if (ticket.startsAt !== ticket.arrivedAt) await waitFor(ticket);
    if (ticket.startsAt === undefined) {
      release();
      return reject(c.get('observed'), rateExceeded(requestsPerSecond));
    }
    memoryOf(allowance, account).include(signal);
    await next();
    afterBody(c.res, (streamed) => {
      release();
      const received = Number(headers.get('content-length')) || 0;
      throttle.charge(account, received + (c.get('bytes') ?? streamed?.bytes ?? 0), now().getTime());
    });
    if (c.res.status === 401 && token !== '') revoked.set(token, true);
    else if (c.res.ok) revoked.delete(token);
    if (!(c.error instanceof NoSpaceError)) return;
    // The leader may have applied a newer limit than the one in these settings.
    await c.get('policy').confirm();
    if (storage === config.storageQuotaBytes) throw storageExceeded(storage);
  };
};
