/** Calls Cloudflare's API with wrangler's login. */
import * as v from 'valibot';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import type { WranglerConfig } from '../../local/wrangler.ts';
import { query } from '../deploy/wrangler.ts';
import { send } from './http.ts';

const envelopeSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    success: v.boolean(),
    errors: v.nullish(v.array(v.object({ code: v.optional(v.number()), message: v.string() })), []),
    result: v.optional(v.unknown()),
  }),
);

const headersSchema = v.pipe(v.string(), v.parseJson(), v.record(v.string(), v.string()));

type Credentials = { token: string } | { key: string; email: string };
type Headers = Record<string, string>;

interface ApiRequest {
  method: string;
  url: string;
  body?: object | undefined;
}

/** `code` is Cloudflare's, and undefined if it sent none. */
export class LookupError extends UsageError {
  readonly code: number | undefined;
  /** Undefined if no response arrived. */
  readonly status: number | undefined;

  constructor(code: number | undefined, reason: string, status?: number) {
    super(oneLine(reason));
    this.status = status;
    this.code = code;
  }

  /** Whether the login lacks the permission, so that trying again cannot help. */
  get isDenied(): boolean {
    return this.status === 401 || this.status === 403;
  }
}

const zonesSchema = v.array(v.object({ status: v.optional(v.string()) }));

export type Zone = v.InferOutput<typeof zonesSchema>[number];

export interface Account {
  id: string;
  /** Undefined if the login may not read it. */
  name: string | undefined;
  /** Those with exactly this name that the login can see. Throws LookupError. */
  zones(name: string): Promise<Zone[]>;
  /** `path` is below `/accounts/ID/`. Throws LookupError. */
  get<T>(path: string, schema: v.GenericSchema<unknown, T>): Promise<T>;
  change(method: 'PATCH' | 'DELETE', path: string, body?: object): Promise<unknown>;
}

/** The account of the configuration, or else the login's only one. Throws UsageError. */
export async function openAccount(config: WranglerConfig): Promise<Account> {
  let headers = await loginHeaders(config);
  const id = config.account_id ?? (await onlyAccountId(config));
  const base = `${baseUrl(config)}/accounts/${encodeURIComponent(id)}/`;
  let renewal: Promise<Headers> | undefined;
  async function authorized<T>(request: ApiRequest, schema: v.GenericSchema<unknown, T>): Promise<T> {
    const sent = headers;
    try {
      return await call(request, sent, schema);
    } catch (error) {
      if (!(error instanceof LookupError && error.isDenied)) throw error;
      // The token of `gunwale login` can expire during a backup or a rotation.
      renewal ??= loginHeaders(config).finally(() => (renewal = undefined));
      headers = await renewal;
      if (headers.authorization === sent.authorization) throw error;
      return call(request, headers, schema);
    }
  }
  const details = call({ method: 'GET', url: base.slice(0, -1) }, headers, v.object({ name: v.string() }));
  return {
    id,
    name: (await details.catch(() => undefined))?.name,
    zones: (name) => {
      const url = `${baseUrl(config)}/zones?${new URLSearchParams({ name, 'account.id': id })}`;
      return authorized({ method: 'GET', url }, zonesSchema);
    },
    get: (path, schema) => authorized({ method: 'GET', url: base + path }, schema),
    change: (method, path, body) => authorized({ method, url: base + path, body }, v.unknown()),
  };
}

async function loginHeaders(config: WranglerConfig): Promise<Headers> {
  const { CLOUDFLARE_API_TOKEN: token, CLOUDFLARE_API_KEY, CF_API_KEY, CLOUDFLARE_API_HEADERS } = process.env;
  const custom = v.safeParse(headersSchema, CLOUDFLARE_API_HEADERS || '{}');
  if (!custom.success) throw new UsageError('CLOUDFLARE_API_HEADERS must be a JSON object of strings.');
  // Saves a run of wrangler, which prefers a global key to the token.
  const credentials: Credentials =
    token && !CLOUDFLARE_API_KEY && !CF_API_KEY ? { token } : await query<Credentials>(config, ['auth', 'token']);
  return 'token' in credentials
    ? { ...custom.output, authorization: `Bearer ${credentials.token}` }
    : { ...custom.output, 'x-auth-key': credentials.key, 'x-auth-email': credentials.email };
}

async function onlyAccountId(config: WranglerConfig): Promise<string> {
  const { accounts } = await query<{ accounts: { id: string }[] }>(config, ['whoami']);
  if (accounts.length === 1) return accounts[0]!.id;
  throw new UsageError(
    `Your login has ${accounts.length} Cloudflare accounts: choose one with --account-id (${accounts.map(({ id }) => id).join(', ')}).`,
  );
}

function baseUrl(config: WranglerConfig & { compliance_region?: string }): string {
  const { env } = process;
  const region = (env.CLOUDFLARE_COMPLIANCE_REGION ?? config.compliance_region) === 'fedramp_high' ? '.fed' : '';
  const stage = env.WRANGLER_API_ENVIRONMENT === 'staging' ? '.staging' : '';
  return env.CLOUDFLARE_API_BASE_URL ?? env.CF_API_BASE_URL ?? `https://api${region}${stage}.cloudflare.com/client/v4`;
}

async function call<T>(
  { method, url, body }: ApiRequest,
  login: Headers,
  schema: v.GenericSchema<unknown, T>,
): Promise<T> {
  const headers = { 'user-agent': 'gunwale', ...(body && { 'content-type': 'application/json' }), ...login };
  const response = await send(url, { method, headers, body: JSON.stringify(body) }).catch(({ message }: Error) => {
    throw new LookupError(undefined, message);
  });
  const { status } = response;
  const envelope = v.safeParse(envelopeSchema, await response.text());
  if (!envelope.success || !envelope.output.success) {
    const error = envelope.success ? envelope.output.errors[0] : undefined;
    throw new LookupError(error?.code, error?.message ?? `Cloudflare responded with ${status}`, status);
  }
  const result = v.safeParse(schema, envelope.output.result);
  if (result.success) return result.output;
  throw new LookupError(undefined, 'Cloudflare sent an unexpected response', status);
}
