import { createHmac } from 'node:crypto';
import type { Deployment } from '../../../apiserver/tenants/tenant.ts';

/**
 * Shows that this release's admission has written an annotation. The key is generated with `system`, never rotates, and is
 * part of a backup. `values` start with the annotation's name, so that a signature is valid for no other.
 */
export async function signatureOf({ system }: Deployment, values: readonly unknown[]): Promise<string> {
  return createHmac('sha256', (await system.settings())!.adminToken)
    .update(JSON.stringify(values))
    .digest('hex');
}
