/**
 * Who is signed in. The token stays in the tab's session storage and is shared with the console's other tabs. Tenants' pages
 * on this host can reach neither, because the server gives each an origin of its own (src/proxy/headers.ts).
 */
import { effect, type Signal, signal } from '@preact/signals';
import type { NewCredential } from '../tenants/credentials.ts';
import { SESSION_PATH } from '../tenants/sign-in.ts';
import { Api } from './api/client.ts';
import { stored } from './environment.ts';

const KEY = 'gunwale-session';
const ANSWER_MS = 200;

export interface Session {
  /** The only cluster that the token is ever sent to. */
  cluster: string;
  token: string;
  user: string;
  /** Set if it came from a sign-in link. */
  expiresAt?: string;
}

type Message = { type: 'wanted' } | { type: 'offer'; session: Session } | { type: 'signed-out'; token: string };

/** Behind `kubectl proxy`, which serves plain HTTP, tenants' pages have the console's origin. */
export const isSafeOrigin: boolean = location.protocol === 'https:';

export const session: Signal<Session | undefined> = signal(
  (isSafeOrigin && (JSON.parse(stored('sessionStorage', KEY) ?? 'null') as Session | null)) || undefined,
);
/** Why the last session ended. */
export const ending: Signal<'expired' | 'signed-out' | undefined> = signal();
/** Whether another tab may still offer its session. */
export const isAsking: Signal<boolean> = signal(session.value === undefined);

const channel = isSafeOrigin ? new BroadcastChannel(KEY) : undefined;
const post = (message: Message): void => channel?.postMessage(message);

channel?.addEventListener('message', ({ data }: MessageEvent<Message>) => {
  const own = session.value;
  if (data.type === 'wanted' && own !== undefined) post({ type: 'offer', session: own });
  else if (data.type === 'offer') session.value ??= data.session;
  else if (data.type === 'signed-out') end(data.token, 'signed-out');
});
if (isAsking.value) post({ type: 'wanted' });
setTimeout(() => {
  isAsking.value = false;
}, ANSWER_MS);

effect(() => void stored('sessionStorage', KEY, session.value ? JSON.stringify(session.value) : null));

function end(token: string, reason: 'expired' | 'signed-out'): void {
  if (session.value?.token !== token) return;
  ending.value = reason;
  session.value = undefined;
}

function begin(next: Session): void {
  session.value = next;
  ending.value = undefined;
  post({ type: 'offer', session: next });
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
  begin({ cluster, token, user, expiresAt });
}

export async function signInWithToken(cluster: string, token: string): Promise<void> {
  const review = await new Api(cluster, { token: () => token }).json<{ status: { userInfo: { username: string } } }>(
    '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    { method: 'POST', body: { apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' } },
  );
  begin({ cluster, token, user: review.status.userInfo.username });
}

/** Forgets the token in every tab at once. A session from a link is also revoked, which may throw. */
export async function signOut({ cluster, token, expiresAt }: Session, before: Promise<unknown>): Promise<void> {
  end(token, 'signed-out');
  post({ type: 'signed-out', token });
  await before;
  if (expiresAt !== undefined) await new Api(cluster, { token: () => token }).send(SESSION_PATH, { method: 'DELETE' });
}
