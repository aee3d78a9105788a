/** Invalidates a token Secret that its account lists after a year without use, and deletes it a year later. */

import { INVALID_SINCE_LABEL as INVALID_SINCE, LAST_USED_LABEL as LAST_USED } from '../apiserver/authn/legacy-token.ts';
import { secretNames } from '../apiserver/authz/node-relations.ts';
import { isDeleting, TOKEN_SECRET } from '../apiserver/resources/controlled.ts';
import { at, text } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type ControllerClient, core } from './runtime/client.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';
import { accountOf, refersTo, secretsOf } from './service-account-tokens.ts';

const secrets = core('secrets');
const DAY_MS = 86_400_000;
const PERIOD_MS = 365 * DAY_MS;

/** The end of a day given as YYYY-MM-DD; NaN for other text. */
const endOf = (date: string): number => (/^\d{4}-\d\d-\d\d$/.test(date) ? Date.parse(date) + DAY_MS : Number.NaN);

export async function cleanLegacyTokens(cluster: ControllerClient, item: string): Promise<Outcome> {
  const { namespace, names } = await secretsOf(cluster, item);
  let again = Infinity;
  for (const name of names) {
    const secret = await cluster.get(secrets, namespace, name);
    if (secret?.type === TOKEN_SECRET && !isDeleting(secret)) again = Math.min(again, await clean(cluster, secret));
  }
  return againIn(again);
}

/** Returns the time until the next check. A write of the Secret causes one too. */
async function clean(cluster: ControllerClient, secret: KubeObject): Promise<number> {
  const { namespace = '', name, creationTimestamp, labels = {} } = secret.metadata;
  const account = await accountOf(cluster, secret);
  if (account === undefined || !refersTo(account, name)) return Infinity;
  const tracking = await cluster.get(
    core('configmaps'),
    'kube-system',
    'kube-apiserver-legacy-service-account-token-tracking',
  );
  const invalidSince = endOf(labels[INVALID_SINCE] ?? '');
  const latest = Math.max(
    endOf(text(at(tracking, 'data', 'since'))),
    Date.parse(creationTimestamp ?? ''),
    labels[LAST_USED] === undefined ? 0 : endOf(labels[LAST_USED]),
    invalidSince || 0,
  );
  if (Number.isNaN(latest)) return DAY_MS;
  if (latest + PERIOD_MS > cluster.now) return latest + PERIOD_MS - cluster.now;
  if (await cluster.some(core('pods'), { namespace }, (pod) => [...secretNames(pod)].includes(name!))) return DAY_MS;
  const today = cluster.connection.now().toISOString().slice(0, 10);
  if (Number.isNaN(invalidSince))
    await cluster.patch(secrets, secret, { metadata: { labels: { [INVALID_SINCE]: today } } });
  else await cluster.delete(secrets, secret, { preconditions: { resourceVersion: secret.metadata.resourceVersion } });
  return Infinity;
}
