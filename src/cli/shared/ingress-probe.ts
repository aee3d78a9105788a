/** Requests a name below the ingress domain as a visitor would, and tells at which step that fails. */
import { randomBytes } from 'node:crypto';
import { UNKNOWN_HOST_PAGE } from '../../protocol/edge.ts';
import { BlockedError, Client, RequestError, type Target } from './client.ts';

const TLS_FAILURE = /CERT|SSL|TLS|SIGNATURE|EPROTO/;
const REQUEST_MS = 10_000;

export class IngressError extends Error {
  readonly step: 'dns' | 'certificate' | 'page';

  constructor(step: IngressError['step'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.step = step;
  }
}

export interface IngressProbe {
  /** May have a port. */
  domain: string;
  /** How to verify and reach the host. No credential of it is sent. */
  connection?: Pick<Target, 'authority' | 'insecure' | 'proxyUrl'>;
  userAgent?: string;
}

export interface ExpectedPage {
  label: string;
  status: number;
  /** Without it, any body will do. */
  text?: string;
  /** What to do if another response arrives. */
  remedy: string;
}

/** A random name, because only a wildcard record and a wildcard certificate cover it. */
export const unknownHostPage = ({ domain }: IngressProbe): ExpectedPage => ({
  label: `check-${randomBytes(6).toString('hex')}`,
  status: 404,
  text: UNKNOWN_HOST_PAGE,
  remedy: `the DNS record for *.${domain} must be proxied, and the route *.${domain}/* must lead to this Worker`,
});

/** Throws IngressError unless the page arrives. */
export async function requireIngressPage(probe: IngressProbe, page: ExpectedPage): Promise<void> {
  const { status, message } = await request(probe, page.label).then(
    () => ({ status: 200, message: '200: another page' }),
    (error: unknown) => responseIn(error, probe.domain),
  );
  if (status === page.status && message.includes(page.text ?? '')) return;
  throw new IngressError('page', `expected Gunwale's ${page.status} page, but got "${message}": ${page.remedy}`);
}

async function request({ domain, connection = {}, userAgent }: IngressProbe, label: string): Promise<void> {
  const url = new URL(`https://${label}.${domain}`);
  const [{ host, hostname }, { authority, insecure, proxyUrl }] = [url, connection];
  // Browsers and curl do not look these names up, and some resolvers do not know them.
  if (hostname.endsWith('.localhost')) url.hostname = '127.0.0.1';
  const client = new Client({ server: url.origin, serverName: hostname, authority, insecure, proxyUrl }, REQUEST_MS);
  const headers = { host, ...(userAgent && { 'user-agent': userAgent }) };
  const { body } = await client.transfer('GET', '/', { headers, signal: AbortSignal.timeout(REQUEST_MS) });
  body.destroy();
}

function responseIn(error: unknown, domain: string): RequestError {
  if (!(error instanceof RequestError)) throw error;
  if (error instanceof BlockedError) throw new IngressError('page', error.message, { cause: error });
  if (error.status !== undefined) return error;
  const { code = '', message = error.message } = (error.cause ?? {}) as Partial<NodeJS.ErrnoException>;
  if (TLS_FAILURE.test(code))
    throw new IngressError(
      'certificate',
      `no valid certificate covers *.${domain} (${code}): order one under SSL/TLS > Edge Certificates in the zone. A zone's free certificate covers only one level below its name`,
    );
  throw new IngressError(
    'dns',
    `names below ${domain} lead nowhere (${code || message}): add a proxied DNS record for *.${domain} in its zone`,
  );
}
