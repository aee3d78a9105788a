/** Sends requests to one server, and observes their effects. */
import { pause, type Tree } from '../../e2e/api.ts';
import type { Backends } from './backends.ts';
import type { Client } from './client.ts';
import { describe, generate, isRead, type Request, type Vocabulary } from './generator.ts';
import { NAMES, RESOURCES } from './resources.ts';
import { keyOf, State } from './state.ts';
import { sweep } from './sweep.ts';
import { USERS } from './users.ts';

/** What is compared. */
export interface Outcome {
  status: number;
  revealed: string[];
  changed: string[];
  reached: string[];
}

export interface Observation extends Outcome {
  /** The start of an error, to explain a difference. */
  message?: string;
}

const VOCABULARY: Vocabulary = {
  resources: RESOURCES,
  users: USERS,
  namespaces: ['a', 'a', 'a', 'a', 'a', 'a', 'b', 'b', 'new'],
  names: ['a', 'a', 'a', 'a', 'b', ...NAMES, 'new'],
  labelSelectors: ['team=a', 'team!=a', 'team in (a,b)', 'team in (', ''],
  metadata: [{ annotations: { changed: 'true' } }, { labels: { changed: 'true' } }, { labels: { denied: 'true' } }],
  nonResourcePaths: [
    ...['/', '/version', '/healthz', '/healthz/ping', '/livez/ping', '/readyz', '/logs', '/openapi/v3'],
    ...['/api', '/api/v1', '/apis', '/apis/apps', '/apis/apps/v1', '/apis/example.test', '/apis/example.test/v1'],
    ...['/api/v1/watch', '/openid/v1/jwks', '/.well-known/openid-configuration', '/metrics/slis'],
  ],
};

/** Seed 0 is exhaustive instead of random. */
export const requestsOf = (seed: number): Request[] => (seed === 0 ? sweep() : generate(VOCABULARY, seed, 3000));

function documentsOf(text: string): Tree[] {
  try {
    return [JSON.parse(text)];
  } catch {
    return text.includes('\n') ? text.split('\n').flatMap(documentsOf) : [];
  }
}

/** The comparison's objects in a response, list, table or watch event. Each server also has objects of its own. */
function objectsIn(document: Tree, listKind = ''): string[] {
  if (document?.object) return objectsIn(document.object);
  const items: Tree[] | undefined = document?.items ?? document?.rows;
  if (items) return items.flatMap((item) => objectsIn(item, document.kind.replace(/List$/, '')));
  return VOCABULARY.names.includes(document?.metadata?.name) ? [`${document.kind ?? listKind} ${keyOf(document)}`] : [];
}

function readBody(status: number, text: string): Pick<Observation, 'revealed' | 'message'> {
  const documents = documentsOf(text);
  const revealed = documents.flatMap((document) => objectsIn(document)).sort();
  if (status > 0 && status < 400) return { revealed };
  return {
    revealed,
    message: String(documents[0]?.message ?? text)
      .replace(/\s+/g, ' ')
      .slice(0, 200),
  };
}

/** A stream to a backend is no watch, whatever its query says. */
const mayWatch = ({ path, protocols }: Request): boolean => path.includes('timeoutSeconds') && !protocols?.length;

/**
 * Reads go first, so that their watches can overlap without seeing a write. `settleMs` is the time that a server's
 * informers get after objects were restored.
 */
export async function play(
  client: Client,
  backends: Backends,
  requests: readonly Request[],
  settleMs = 0,
): Promise<Observation[]> {
  const state = await State.read(client);
  const observations = new Map<Request, Promise<Observation> | Observation>();
  for (const request of requests.filter(isRead)) {
    const { status, text } = await client.send(request);
    if (!mayWatch(request)) await text;
    const reached = backends.take();
    observations.set(
      request,
      text.then((body) => ({ status, reached, changed: [], ...readBody(status, body) })),
    );
  }
  await Promise.all(observations.values());
  const changedByReads = await state.restore();
  if (changedByReads.length > 0) throw new Error(`Reads changed objects: ${changedByReads.join(', ')}`);
  for (const request of requests.filter((one) => !isRead(one))) {
    const body = request.method === 'PUT' && request.body ? state.withVersion(request.body) : request.body;
    const { status, text } = await client.send({ ...request, body });
    const content = readBody(status, await text);
    const changed = await state.restore().catch((cause: unknown) => {
      throw new Error(`Cannot undo ${describe(request)}`, { cause });
    });
    if (changed.length > 0) await pause(settleMs);
    observations.set(request, { status, reached: backends.take(), changed, ...content });
  }
  return Promise.all(requests.map((request) => observations.get(request)!));
}
