/** The connection to an OpenID provider. It evens out what providers do differently from what the library expects. */

import * as oidc from 'openid-client';
import { followRedirects } from '../../util/redirects.ts';
import { type Options, send, sendWithRetries } from '../shared/http.ts';
import type { PluginFlags } from './flags.ts';
import { throwIfRefused } from './refusals.ts';

export type ProviderFlags = PluginFlags & { issuer: string; clientId: string };

const fieldsOf = (response: Response): Promise<Record<string, unknown>> =>
  response
    .clone()
    .json()
    .then(Object, () => ({}));

export class ProviderConnection {
  /** As it was sent to the authorization endpoint. The library would add a slash to one without a path. */
  redirectUri = '';
  readonly flags: ProviderFlags;
  readonly #ca: string;

  constructor(flags: ProviderFlags) {
    this.flags = flags;
    this.#ca = Buffer.from(flags.issuerCaData ?? '', 'base64').toString();
  }

  discover(): Promise<oidc.Configuration> {
    const secret = process.env.GUNWALE_OIDC_CLIENT_SECRET || undefined;
    return oidc.discovery(new URL(this.flags.issuer), this.flags.clientId, secret, undefined, {
      [oidc.customFetch]: (url, options) =>
        options.method === 'GET'
          ? followRedirects(url, (next) => sendWithRetries(next, options, this.#ca))
          : this.#post(url, options),
    });
  }

  /** Opens an authorization URL without the user. Returns its status, and throws a refusal that it would redirect with. */
  async preflight(url: string): Promise<number | undefined> {
    const response = await send(url, { headers: {} }, this.#ca).catch(() => undefined);
    const query = URL.parse(response?.headers.get('location') ?? '')?.searchParams;
    if (query?.has('state')) throwIfRefused(query);
    return response?.status;
  }

  async #post(url: string, options: Options): Promise<Response> {
    const body = new URLSearchParams(String(options.body));
    if (body.has('redirect_uri')) body.set('redirect_uri', this.redirectUri);
    const response = await sendWithRetries(url, { ...options, body }, this.#ca);
    const fields = await fieldsOf(response);
    // Google's name for it.
    if (response.ok && fields.verification_url)
      return Response.json({ verification_uri: fields.verification_url, ...fields });
    const secret = body.get('client_secret');
    if (fields.error !== 'invalid_client' || secret === null) return response;
    // Discovery does not tell which method this client is registered for.
    body.delete('client_secret');
    const authorization = `Basic ${btoa([this.flags.clientId, secret].map(encodeURIComponent).join(':'))}`;
    return this.#post(url, { ...options, body, headers: { ...options.headers, authorization } });
  }
}
