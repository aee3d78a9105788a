/**
 * Who is signed in. The token stays in the tab's session storage and is shared with the console's other tabs. Tenants' pages
 * on this host can reach neither, because the server gives each an origin of its own (src/apiserver/proxy/headers.ts).
 */
import { effect, type Signal, signal } from '@preact/signals';
import type { NewCredential } from '../apiserver/tenants/credentials.ts';
import { SESSION_PATH } from '../apiserver/tenants/sign-in.ts';
import { Api } from './api/client.ts';
import { now, stored } from './environment.ts';
import { route } from './route.ts';

const KEY = 'gunwale-session';
const ANSWER_MS = 200;

/** A credential that the console has issued itself in another cluster. */
export interface Issued extends Pick<NewCredential, 'id' | 'expiresAt'> {
  cluster: string;
  /** Absent if it is recorded only to be revoked. */
  token?: string;
}

export interface Session {
  /** The only cluster that the token is ever sent to. */
  cluster: string;
  token: string;
  user: string;
  signedInAt: number;
  /** Known only for a link. */
  expiresAt?: string;
  /** It came from a sign-in link, and can be revoked. */
  fromLink: boolean;
  /** By any tab, oldest first. */
  issued: Issued[];
}

type Message =
  | { type: 'wanted' }
  | { type: 'offer' | 'signed-in'; session: Session }
  | { type: 'issued'; token: string; issued: Issued }
  | { type: 'signed-out'; token: string };

/** Behind `kubectl proxy`, which serves plain HTTP, tenants' pages have the console's origin. */
export const isSafeOrigin: boolean = location.protocol === 'https:';

export const session: Signal<Session | undefined> = signal(
  (isSafeOrigin && (JSON.parse(stored('sessionStorage', KEY) ?? 'null') as Session | null)) || undefined,
);
/** The session that ended last. */
export const ended: Signal<{ cluster: string; reason: 'expired' | 'signed-out' } | undefined> = signal();
/** A new tab asks the others for their sessions. */
export const isAsking: Signal<boolean> = signal(session.value === undefined);

const channel = isSafeOrigin ? new BroadcastChannel(KEY) : undefined;
const post = (message: Message): void => channel?.postMessage(message);
const offers: Session[] = [];

/** The newest session that may see this tab's page, or else the newest. */
function bestOffer(): Session | undefined {
  const wanted = route.value.segments[1];
  const newest = offers.splice(0).sort((a, b) => b.signedInAt - a.signedInAt);
  return newest.find(({ cluster }) => cluster === 'system' || cluster === wanted) ?? newest[0];
}

channel?.addEventListener('message', ({ data }: MessageEvent<Message>) => {
  const own = session.value;
  if (data.type === 'wanted' && own !== undefined) post({ type: 'offer', session: own });
  else if (data.type === 'offer' && isAsking.value) offers.push(data.session);
  // A busy tab answers late. A tab whose user has left waits for a new sign-in.
  else if (data.type === 'signed-in' || (data.type === 'offer' && !ended.value)) session.value ??= data.session;
  else if (data.type === 'issued') addIssued(data.token, data.issued);
  else if (data.type === 'signed-out') end(data.token, 'signed-out');
});

if (isAsking.value) {
  post({ type: 'wanted' });
  setTimeout(() => {
    const best = bestOffer();
    session.value ??= best;
    isAsking.value = false;
  }, ANSWER_MS);
}

effect(() => void stored('sessionStorage', KEY, session.value ? JSON.stringify(session.value) : null));

function end(token: string, reason: 'expired' | 'signed-out'): void {
  if (session.value?.token !== token) return;
  ended.value = { cluster: session.value.cluster, reason };
  session.value = undefined;
}

function begin(fields: Omit<Session, 'signedInAt' | 'issued'>): void {
  session.value = { ...fields, signedInAt: Date.now(), issued: [] };
  ended.value = undefined;
  post({ type: 'signed-in', session: session.value });
}

function addIssued(token: string, issued: Issued): void {
  const own = session.value;
  const valid = own?.issued.filter(({ expiresAt }) => Date.parse(expiresAt) > now.peek()) ?? [];
  if (own?.token === token) session.value = { ...own, issued: [...valid, issued] };
}

/** Tells every tab of the session, so that any of them can use the credential and revoke it. */
export function shareIssued({ token }: Session, issued: Issued): void {
  addIssued(token, issued);
  post({ type: 'issued', token, issued });
}

/** A 401 ends the session. */
export function apiOf({ cluster, token }: Session): Api {
  const rejected = (): boolean => {
    end(token, 'expired');
    return false;
  };
  return new Api(cluster, { token: () => token, rejected });
}

export async function signInWithLink(cluster: string, code: string): Promise<void> {
  const api = new Api(cluster, { token: () => code });
  const { token, user, expiresAt } = await api.json<NewCredential>(SESSION_PATH, { method: 'POST' });
  begin({ cluster, token, user, expiresAt, fromLink: true });
}

export async function signInWithToken(cluster: string, token: string): Promise<void> {
  const review = await new Api(cluster, { token: () => token }).json<{ status: { userInfo: { username: string } } }>(
    '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    { method: 'POST', body: { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' } },
  );
  begin({ cluster, token, user: review.status.userInfo.username, fromLink: false });
}

/** Forgets the session in every tab. */
export function forget({ token }: Session): void {
  end(token, 'signed-out');
  post({ type: 'signed-out', token });
}
