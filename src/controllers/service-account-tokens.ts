/** Fills the token Secrets of service accounts, and deletes those whose account is gone. */

import { signLegacyToken } from '../apiserver/authn/legacy-token.ts';
import { rootCA } from '../apiserver/config/agents.ts';
import { ACCOUNT_NAME, TOKEN_SECRET } from '../apiserver/resources/controlled.ts';
import { mapOf, objects, text } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { toBase64 } from '../util/base64.ts';
import { type ControllerClient, core, fieldIs } from './runtime/client.ts';
import { retryLater } from './runtime/write.ts';

const [secrets, accounts] = [core('secrets'), core('serviceaccounts')];
const ACCOUNT_UID = 'kubernetes.io/service-account.uid';

const encode = (value: string): string => toBase64(new TextEncoder().encode(value));

export const refersTo = (account: KubeObject, secret: string | undefined): boolean =>
  objects(account.secrets).some(({ name }) => name === secret);

/** Undefined if the account is gone, or was created again. */
export async function accountOf(cluster: ControllerClient, { metadata }: KubeObject): Promise<KubeObject | undefined> {
  const { [ACCOUNT_NAME]: name = '', [ACCOUNT_UID]: uid = '' } = metadata.annotations ?? {};
  const account = await cluster.get(accounts, metadata.namespace ?? '', name);
  return uid === '' || uid === account?.metadata.uid ? account : undefined;
}

/** The names of the token Secrets that an item `NAMESPACE/ACCOUNT/SECRET` is about; without a Secret, all of the account's. */
export async function secretsOf(
  cluster: ControllerClient,
  item: string,
): Promise<{ namespace: string; account: string; names: string[] }> {
  const parts = item.split('/');
  const [namespace, account, name] = [parts[0]!, parts.slice(1, -1).join('/'), parts.at(-1)!];
  if (name !== '') return { namespace, account, names: [name] };
  const names: string[] = [];
  await cluster.each(secrets, { namespace, selector: fieldIs('type', TOKEN_SECRET) }, ({ metadata }) => {
    if (metadata.annotations?.[ACCOUNT_NAME] === account) names.push(metadata.name!);
  });
  return { namespace, account, names };
}

export async function syncTokenSecrets(cluster: ControllerClient, item: string): Promise<void> {
  const { namespace, account, names } = await secretsOf(cluster, item);
  for (const name of names) {
    const secret = await cluster.get(secrets, namespace, name);
    if (secret === undefined) await removeReference(cluster, await cluster.get(accounts, namespace, account), name);
    else if (secret.type === TOKEN_SECRET)
      await syncSecret(cluster, secret).catch(retryLater(cluster, `token Secret ${namespace}/${name}`));
  }
}

async function removeReference(
  cluster: ControllerClient,
  account: KubeObject | undefined,
  secret: string,
): Promise<void> {
  if (account === undefined || !refersTo(account, secret)) return;
  await cluster.patch(accounts, account, { secrets: objects(account.secrets).filter(({ name }) => name !== secret) });
}

async function syncSecret(cluster: ControllerClient, secret: KubeObject): Promise<void> {
  const account = await accountOf(cluster, secret);
  if (account === undefined) return cluster.delete(secrets, secret);
  if (secret.immutable === true) return;
  const { config } = cluster.connection;
  const { namespace = '', name: secretName = '' } = secret.metadata;
  const { name: serviceAccountName = '', uid: serviceAccountUid = '' } = account.metadata;
  const current = mapOf(secret.data);
  const data: JsonObject = {};
  const authorities = encode(rootCA(config));
  if (authorities !== '' && current['ca.crt'] !== authorities) data['ca.crt'] = authorities;
  if (text(current.namespace) === '') data.namespace = encode(namespace);
  if (text(current.token) === '' && config.serviceAccountKeys.length > 0)
    data.token = encode(
      await signLegacyToken(config, { namespace, serviceAccountName, serviceAccountUid, secretName }),
    );
  if (Object.keys(data).length > 0)
    await cluster.patch(secrets, secret, { metadata: { annotations: { [ACCOUNT_UID]: serviceAccountUid } }, data });
}
