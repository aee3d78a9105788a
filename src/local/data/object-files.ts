/** Where workerd stores Durable Objects. */
import { createHash, createHmac } from 'node:crypto';
import { join } from 'node:path';

export const REPLICA_NAMESPACE_KEY = 'gunwale-replica';
export const LOOPS_NAMESPACE_KEY = 'gunwale-control-loops';

/** The database of a named object. Its id is a MAC of the name, followed by a MAC of that. */
export function objectFile(disk: string, namespaceKey: string, name: string): string {
  const key = createHash('sha256').update(namespaceKey).digest();
  const mac = (data: string | Buffer): Buffer => createHmac('sha256', key).update(data).digest().subarray(0, 16);
  const base = mac(name);
  return join(disk, namespaceKey, `${Buffer.concat([base, mac(base)]).toString('hex')}.sqlite`);
}
