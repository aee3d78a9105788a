import { createHash } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { CONSOLE_PATH } from '../../apiserver/tenants/sign-in.ts';
import { ignoreStatus } from '../shared/client.ts';
import { clusterUrl } from '../shared/target.ts';
import type { Check } from './session.ts';

/** The page allows its script by hash, so a zone that rewrites HTML or drops the header breaks it or its protection. */
export const consolePage: Check = async ({ client, timeoutMs }) => {
  const root = client.at(clusterUrl(client.target.server, 'default')).withCredentials({});
  const options = { headers: { accept: 'text/html' }, signal: AbortSignal.timeout(timeoutMs) };
  const response = await root.transfer('GET', CONSOLE_PATH, options).catch(ignoreStatus(401, 403, 404));
  if (response === undefined) return { skipped: `${CONSOLE_PATH} is not served: deploy again to add it` };
  const script = (await text(response.body)).split('<script type="module">')[1]?.split('</script>')[0] ?? '';
  const policy = String(response.headers['content-security-policy']);
  if (!policy.includes(createHash('sha256').update(script).digest('base64')))
    throw new Error('the page or its Content-Security-Policy was changed on the way: turn off what rewrites HTML');
  return root.target.server + CONSOLE_PATH;
};
