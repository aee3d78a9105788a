/** `clusters/NAME/overview`: the cluster's `/gunwale/overview`, for those who have no credential in it. */
import { OVERVIEW_PATH } from '../apiserver/metrics/paths.ts';
import type { Subresource } from './operations.ts';

export const overview: Subresource = {
  async GET({ tenant, request: { signal } }) {
    const response = await tenant.api(new Request(`https://management${OVERVIEW_PATH}`, { signal }));
    const headers = { 'Content-Type': response.headers.get('content-type') ?? '', 'Cache-Control': 'no-store' };
    return new Response(await response.text(), { status: response.status, headers });
  },
};
