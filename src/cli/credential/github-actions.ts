/** The OIDC token of a GitHub Actions job. */
import * as v from 'valibot';
import { UsageError } from '../../local/usage.ts';
import { send } from './http.ts';

const responseSchema = v.pipe(v.string(), v.parseJson(), v.object({ value: v.string() }));

export async function jobToken(audience: string): Promise<string> {
  const { ACTIONS_ID_TOKEN_REQUEST_URL = '', ACTIONS_ID_TOKEN_REQUEST_TOKEN } = process.env;
  const url = URL.parse(ACTIONS_ID_TOKEN_REQUEST_URL);
  if (url === null || !ACTIONS_ID_TOKEN_REQUEST_TOKEN)
    throw new UsageError(
      'GitHub Actions offers this job no OIDC token. It needs the permission "id-token: write", which pull requests from forks do not get.',
    );
  url.searchParams.set('audience', audience);
  const response = await send(url.href, { headers: { authorization: `Bearer ${ACTIONS_ID_TOKEN_REQUEST_TOKEN}` } });
  const body = v.safeParse(responseSchema, await response.text());
  if (response.ok && body.success) return body.output.value;
  throw new UsageError(`GitHub Actions returned no OIDC token (status ${response.status}).`);
}
