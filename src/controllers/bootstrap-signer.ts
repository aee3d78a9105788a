import { CompactSign } from 'jose';
import { BOOTSTRAP_TOKEN_SECRET } from '../apiserver/resources/controlled.ts';
import { mapOf, text } from '../machinery/api/fields.ts';
import { deepEqual, type KubeObject } from '../machinery/api/object.ts';
import { parseRfc3339 } from '../machinery/api/time.ts';
import { type ControllerClient, core, fieldIs, pathTo } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import { stepsOfBytes } from './runtime/step-meter.ts';

const configMaps = core('configmaps');
const SIGNATURE_PREFIX = 'jws-kubeconfig-';
const encoder = new TextEncoder();

function signingToken({ metadata, data }: KubeObject, now: number): { id: string; secret: string } | undefined {
  const field = (key: string): string => atob(text(mapOf(data)[key]));
  const [id, secret, expiration] = [field('token-id'), field('token-secret'), field('expiration')];
  const isUsable = /^[a-z0-9]{6}$/.test(id) && metadata.name === `bootstrap-token-${id}` && secret !== '';
  const isCurrent = expiration === '' || parseRfc3339(expiration) > now;
  return isUsable && isCurrent && field('usage-bootstrap-signing') === 'true' ? { id, secret } : undefined;
}

/** Signs the kubeconfig in `kube-public/cluster-info` with every signing token, for token-based discovery. */
export async function signClusterInfo(cluster: ControllerClient): Promise<void> {
  const info = await cluster.get(configMaps, 'kube-public', 'cluster-info');
  const { kubeconfig } = mapOf(info?.data);
  if (info === undefined || typeof kubeconfig !== 'string') return;
  const data = Object.fromEntries(
    Object.entries(mapOf(info.data)).filter(([key]) => !key.startsWith(SIGNATURE_PREFIX)),
  );
  const tokens = { namespace: 'kube-system', selector: fieldIs('type', BOOTSTRAP_TOKEN_SECRET) };
  await cluster.each(core('secrets'), tokens, async (secret) => {
    const token = signingToken(secret, cluster.now);
    if (token === undefined) return;
    await cluster.meter.spend(stepsOfBytes(kubeconfig.length));
    const signer = new CompactSign(encoder.encode(kubeconfig)).setProtectedHeader({ alg: 'HS256', kid: token.id });
    const [header, , signature] = (await signer.sign(encoder.encode(token.secret))).split('.');
    data[SIGNATURE_PREFIX + token.id] = `${header}..${signature}`;
  });
  if (!deepEqual(data, info.data)) await unlessMissing(cluster.api.update(pathTo(configMaps, info), { ...info, data }));
}
