/** Explains the 401 of a client that has dropped `/clusters/NAME` from its server's address. */
import { decodeJwt } from 'jose';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import type { Config } from '../config/index.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { hasValidMac, tokenId } from './issued-token-format.ts';

export const OTHER_CLUSTER: string =
  'the request reached cluster default, but its token seems to belong to another cluster: ' +
  'the client may have dropped the path prefix /clusters/NAME. ' +
  'Use kubectl proxy --append-server-path, or a kubeconfig from gunwale cluster kubeconfig NAME --subdomain';

const TENANT_ISSUER = /^https:\/\/kubernetes\.default\.svc\/[0-9a-f-]{36}$/;

function issuerOf(token: string): string {
  try {
    return String(decodeJwt(token).iss);
  } catch {
    return '';
  }
}

/** Judges by the token's form alone, so it reads no storage and reveals no cluster. */
export async function isForOtherCluster({ headers }: ClientRequest, prefix: string, config: Config): Promise<boolean> {
  if (!traitsOf(config.tenant.uid).servedAtRoot || prefix !== '') return false;
  const token = /^bearer (\S+)$/i.exec(headers.get('authorization') ?? '')?.[1] ?? '';
  if (tokenId(token) !== undefined) return !(await hasValidMac(token, config));
  const issuer = issuerOf(token);
  return TENANT_ISSUER.test(issuer) && issuer !== config.serviceAccountIssuer;
}
