import { pemBlocks } from '../../../util/pem.ts';

interface Trust {
  clientCA: string;
  authentication: { requestHeader?: { clientCA: string; allowedNames: readonly string[] } };
}

const certificatesIn = (pem: string): string[] => pemBlocks(pem).map(({ body }) => body.replace(/\s/g, ''));

/**
 * Detects settings under which any client certificate could act as the front proxy, and so as any user. It is not part of
 * the schema, because stored settings must still load.
 */
export function frontProxyError({ clientCA, authentication: { requestHeader } }: Trust): string | undefined {
  if (requestHeader === undefined || requestHeader.allowedNames.length > 0) return undefined;
  const clients = new Set(certificatesIn(clientCA));
  if (!certificatesIn(requestHeader.clientCA).some((certificate) => clients.has(certificate))) return undefined;
  return "the front proxy's CA is also a client CA, so any client could act as any user: set --requestheader-allowed-names (authentication.requestHeader.allowedNames), or use a separate CA";
}
