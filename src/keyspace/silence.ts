/** Spares an isolate that has not heard from a replica for a while the timeout, if that replica's region is silent. */

import type { ReplicaLink } from '../protocol/address.ts';
import type { Keep } from '../protocol/channel.ts';
import { encodeGet } from '../protocol/messages.ts';
import type { Contact } from './contact.ts';

/** The body of the cheapest call that a replica serves. */
export const NO_KEYS: Uint8Array = encodeGet({ keys: [], consistency: { type: 'any' } });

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

/** Calls a replica. Throws {@link SilentError} before the timeout if a survey finds it silent. */
export function callUnlessSilent(
  route: Replicas,
  id: number,
  ...call: Parameters<ReplicaLink['call']>
): Promise<Uint8Array> {
  return route.multiRegion ? unlessSilent(route, id, () => noted(route, id, ...call)) : route.link(id).call(...call);
}

/** For work that depends on a replica. */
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

async function noted(route: Replicas, id: number, ...call: Parameters<ReplicaLink['call']>): Promise<Uint8Array> {
  const response = await route.link(id).call(...call);
  route.memory.contact.heard(id);
  return response;
}

function pingAll(route: Replicas): void {
  const pings = Promise.allSettled(route.members.map((id) => noted(route, id, 'peekget', NO_KEYS, PING_MS)));
  route.keep?.(pings.then(() => undefined));
}
