/** The OIDC token of a GitHub Actions job. */

import * as v from 'valibot';
import { UsageError } from '../../local/usage.ts';
import { send, UnreachableError } from '../shared/http.ts';
import { retry } from '../shared/retry.ts';

const RETRY_MS = 35_000;
const responseSchema = v.pipe(v.string(), v.parseJson(), v.object({ value: v.string() }));

export async function jobToken(audience: string): Promise<string> {
  const { ACTIONS_ID_TOKEN_REQUEST_URL = '', ACTIONS_ID_TOKEN_REQUEST_TOKEN } = process.env;
  const url = URL.parse(ACTIONS_ID_TOKEN_REQUEST_URL);
  if (url === null || !ACTIONS_ID_TOKEN_REQUEST_TOKEN)
    throw new UsageError(
      'GitHub Actions offers this job no OIDC token. It needs the permission "id-token: write", which pull requests from forks do not get.',
    );
  url.searchParams.set('audience', audience);
  const headers = { authorization: `Bearer ${ACTIONS_ID_TOKEN_REQUEST_TOKEN}` };
  const attempt = async (): Promise<string> => {
    const response = await send(url.href, { headers });
    const body = v.safeParse(responseSchema, await response.text());
    if (response.ok && body.success) return body.output.value;
    const message = `GitHub Actions returned no OIDC token (status ${response.status}).`;
    throw response.status >= 500 || response.status === 429 ? new UnreachableError(message) : new UsageError(message);
  };
  return retry(RETRY_MS, attempt, (error) => error instanceof UnreachableError);
}
