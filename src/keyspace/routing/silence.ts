/**
 * Fails a call to a silent replica early. Otherwise an isolate would wait a whole timeout for a region that is down.
 */

import type { ReplicaLink } from '../../protocol/groups/address.ts';
import type { Keep } from '../../protocol/wire/channel.ts';
import type { GetRequest } from '../../protocol/wire/messages.ts';
import { type Caller, call, OPERATIONS } from '../../protocol/wire/operations.ts';
import type { Contact } from './contact.ts';

/** The cheapest request that a replica serves. */
export const NO_KEYS: GetRequest = { keys: [], consistency: { type: 'any' } };

const SURVEY_AFTER_MS = 400;
const POLL_MS = 100;
const PING_MS = 4_000;

interface Replicas {
  readonly members: readonly number[];
  readonly multiRegion: boolean;
  readonly memory: { contact: Contact };
  readonly keep?: Keep;
  link(id: number): ReplicaLink;
}

class SilentError extends Error {
  constructor() {
    super('no response, although a majority of the replicas responds');
  }
}

/** Its calls throw {@link SilentError} before their timeout if a survey finds the replica silent. */
export const impatientLink = (route: Replicas, id: number): Caller =>
  route.multiRegion
    ? { call: (...sent) => unlessSilent(route, id, () => notingLink(route, id).call(...sent)) }
    : route.link(id);

/** Runs `work`, and rejects with {@link SilentError} if a survey finds replica `id` silent first. */
export function unlessSilent<T>(route: Replicas, id: number, work: () => Promise<T>): Promise<T> {
  const { members } = route;
  const { contact } = route.memory;
  if (contact.isRecent(id) || !members.includes(id)) return work();
  if (contact.isSilent(id, members.length)) return Promise.reject(new SilentError());
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (contact.isSilent(id, members.length)) reject(new SilentError());
      else if (!contact.isRecent(id)) {
        if (contact.beginSurvey()) pingAll(route);
        timer = setTimeout(check, POLL_MS);
      }
    };
    const result = work();
    let timer = setTimeout(check, SURVEY_AFTER_MS);
    result.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

const notingLink = (route: Replicas, id: number): Caller => ({
  async call(...sent) {
    const response = await route.link(id).call(...sent);
    route.memory.contact.heard(id);
    return response;
  },
});

function pingAll(route: Replicas): void {
  const pings = route.members.map((id) => call(notingLink(route, id), OPERATIONS.passiveGet, NO_KEYS, PING_MS));
  // Outside the optional call, which would leave the rejections unhandled in a route without `keep`.
  const settled = Promise.allSettled(pings).then(() => undefined);
  route.keep?.(settled);
}
