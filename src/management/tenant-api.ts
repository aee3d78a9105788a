/** The server's own calls to a cluster's API. */
import type { Tenant } from '../apiserver/tenants/tenant.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { type Status, StatusError } from '../machinery/status/status.ts';

/** Throws a StatusError unless the response is 2xx. */
export async function callTenant<T>(
  tenant: Tenant,
  method: string,
  path: string,
  body?: object,
  type: string = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
): Promise<T> {
  const headers = { Accept: 'application/json', 'Content-Type': type, 'User-Agent': 'gunwale' };
  const response = await tenant.api(
    new Request(`https://loopback${path}`, { method, headers, body: JSON.stringify(body) }),
  );
  if (response.ok) return response.json();
  if (response.headers.get('content-type')?.includes('json')) throw new StatusError((await response.json()) as Status);
  throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
}

/** For `catch`: gives undefined for these codes, and throws any other error. */
export const ignoreCodes =
  (...codes: number[]) =>
  (error: unknown): undefined => {
    if (!(error instanceof StatusError && codes.includes(error.status.code!))) throw error;
  };

export const readObject = (tenant: Tenant, path: string): Promise<KubeObject | undefined> =>
  callTenant<KubeObject>(tenant, 'GET', path).catch(ignoreCodes(404));
