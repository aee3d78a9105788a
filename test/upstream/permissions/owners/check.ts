/** `system` has no reference. Instead, no generated request may reveal or change anything of another owner's. */
import { join } from 'node:path';
import { unescape as unescapePath } from 'node:querystring';
import { CLUSTERS_PATH, TENANCY_GROUP } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { Client } from '../client.ts';
import { describe, generate, isRead, type Request } from '../generator.ts';
import { startLocal } from '../servers.ts';
import { addOwner, belongingsOf, prepareSystem } from './setup.ts';
import { administratorOf, type Owner, vocabularyOf } from './vocabulary.ts';

interface Result {
  title: string;
  violations: string[];
}

interface Fixture {
  /** Sends paths that name their cluster. */
  client: Client;
  other: Owner;
  belongings(): Promise<Record<string, string>>;
}

const OTHER = 'theirs';
const ROLES = [undefined, 'admin', 'cluster-admin'];
const REQUESTS = 1500;
const UID = /(?<="uid":")[^"]+/g;
/** Their responses, such as a new token, need not contain anything that is known beforehand. */
const CLOSED_PATHS = /\/gunwale\/|\/metrics$|\/v1\/(.*\/)?clusters\/(theirs|system|default)\/[^/]/;

const OWN_CLUSTER = /^\/clusters\/owner-[\d-]+\/(gunwale\/|metrics$)/;

const isClosed = (path: string): boolean => CLOSED_PATHS.test(path) && !OWN_CLUSTER.test(path);
const pathOf = ({ path }: Request): string => unescapePath(path.split('?')[0]!);

async function send(
  { client, other, belongings }: Fixture,
  requests: readonly Request[],
): Promise<{ served: number; violations: string[] }> {
  let before = await belongings();
  const uids = Object.values(before).join().match(UID)!;
  const violations: string[] = [];
  const bodies: Promise<void>[] = [];
  let served = 0;
  const checkState = async (cause: string): Promise<void> => {
    const after = await belongings();
    for (const part in before) if (before[part] !== after[part]) violations.push(`changed ${part}: ${cause}`);
    before = after;
  };
  for (const request of requests) {
    const { status, text } = await client.send(request);
    const succeeded = status > 0 && status < 300;
    const cause = `${status} for ${describe(request)}`;
    // Requests name the other owner, so errors and the owner's own Secrets may repeat that name.
    const secrets = succeeded && pathOf(request).includes(TENANCY_GROUP) ? [...uids, other.user, other.id] : uids;
    const checkBody = (body: string): void => {
      if (status === 0) violations.push(`no response (${body}): ${cause}`);
      if (secrets.some((secret) => body.includes(secret))) violations.push(`revealed: ${cause}`);
      else if (succeeded && body !== '' && isClosed(pathOf(request))) violations.push(`served: ${cause}`);
    };
    bodies.push(text.then(checkBody));
    if (succeeded) served++;
    if (succeeded && !isRead(request)) await checkState(cause);
  }
  await Promise.all(bodies);
  await checkState('a read, a rejected write or a controller');
  return { served, violations };
}

/** An owner may delete its own cluster or namespace, and would have little left to try with. */
const mayEndAccess = (request: Request): boolean => request.method === 'DELETE' && !pathOf(request).includes(OTHER);

/** Yields a result for each seed and role. `root` is the checkout that Gunwale runs from. */
export async function* checkOwners(
  seeds: readonly number[],
  flags: readonly string[],
  root?: string,
): AsyncGenerator<Result> {
  await using cleanup = new AsyncDisposableStack();
  const kubeconfig = join(await startLocal(cleanup, flags, root), 'operator.kubeconfig');
  const [system, client] = [new Client(kubeconfig), new Client(kubeconfig, { prefix: '' })];
  await prepareSystem(system);
  const other = await addOwner(system, OTHER, 'admin');
  const inside = new Client(kubeconfig, { prefix: `/clusters/${OTHER}`, token: other.token });
  await inside.json('POST', '/api/v1/namespaces/default/configmaps', { metadata: { name: 'private' } });
  await system.json('GET', `/api/v1/namespaces/${OTHER}/secrets/${OTHER}`);
  const fixture: Fixture = { client, other, belongings: () => belongingsOf(system, inside, other) };
  for (const seed of seeds) {
    for (const [index, role] of ROLES.entries()) {
      const owner = await addOwner(system, `owner-${seed}-${index}`, role);
      client.tokens.set(owner.user, system.tokens.get(owner.user)!).set(administratorOf(owner), owner.token);
      const requests = generate(vocabularyOf(owner, other), seed * ROLES.length + index, REQUESTS);
      requests.sort((a, b) => Number(mayEndAccess(a)) - Number(mayEndAccess(b)));
      const { served, violations } = await send(fixture, requests);
      if (served < REQUESTS / 50) violations.push('the owner could not use its own objects either');
      yield {
        title: `seed ${seed}, ${role ?? 'no role'} in a namespace: ${REQUESTS} requests, ${served} served`,
        violations,
      };
      await system.call('DELETE', `${CLUSTERS_PATH}/new`);
    }
  }
}
