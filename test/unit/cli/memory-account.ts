/** A Cloudflare account with one Worker, and the deployment that it serves. It opens no socket. */
import { Readable } from 'node:stream';
import { CLUSTER_PATH } from '../../../src/apiserver/tenants/management.ts';
import { fingerprintOf, generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import { routesIn } from '../../../src/cli/deploy/dashboard.ts';
import type { Binding, Upload } from '../../../src/cli/deploy/wrangler.ts';
import { ApiError, type Transfer } from '../../../src/cli/shared/client.ts';
import type { Options } from '../../../src/cli/shared/http.ts';
import type { WranglerConfig } from '../../../src/local/wrangler.ts';
import { DEFAULT_RELEASE } from '../../../src/machinery/api/releases.ts';
import { CODE_VERSION_PATH } from '../../../src/protocol/code-version.ts';

export const ROOT_KEY = generateRootKey();
export const ADDRESS = 'https://gunwale.acme.test';
export const DOMAIN = 'k8s.example.test';

const variable = (name: string, text: string): Binding => ({ name, type: 'plain_text', text });
const failure = (status: number, code: number, message: string): Response =>
  Response.json({ success: false, errors: [{ code, message }] }, { status });

export class MemoryAccount {
  /** Undefined if the Worker does not exist. */
  bindings: Binding[] | undefined = [
    { name: 'GUNWALE_ROOT_KEY', type: 'secret_text' },
    variable('GUNWALE_PLACEMENT', '{"replicas":3,"locations":["wnam","enam","weur"]}'),
  ];
  domains: { hostname: string; service: string }[] = [];
  routes: object[] = [];
  dependants: string[] = [];
  settings: object = {};
  hasZone = true;
  /** Requests to the API whose path contains a key fail with that status. */
  readonly faults = new Map<string, number>();
  onRequest: ((path: string) => unknown) | undefined;
  readonly requests: string[] = [];
  readonly uploads: WranglerConfig[] = [];
  /** The name and query of each deletion. */
  readonly deletions: string[] = [];

  clusters: object[] = [];
  cluster: object = { kubernetesVersion: DEFAULT_RELEASE, adminToken: 'token' };
  /** The deployment responds with it to the paths that contain `failingPath`. */
  deploymentError: Error | undefined;
  failingPath = '';
  /** The writes of the cluster's settings. */
  readonly updates: unknown[] = [];
  readonly #keyId: string;

  private constructor(keyId: string) {
    this.#keyId = keyId;
    this.setMetadata({});
  }

  static async withDeployment(): Promise<MemoryAccount> {
    return new MemoryAccount(await fingerprintOf(ROOT_KEY));
  }

  setMetadata(fields: object): void {
    this.#bind([variable('GUNWALE_DEPLOYMENT', JSON.stringify({ keyId: this.#keyId, ...fields }))]);
  }

  #bind(added: Binding[]): void {
    const kept = this.bindings?.filter(({ name }) => !added.some((one) => one.name === name)) ?? [];
    this.bindings = [...kept, ...added];
  }

  /** Like wrangler, it takes every domain that it is given. It leaves the log settings as they are. */
  async upload(config: WranglerConfig): Promise<Upload> {
    this.uploads.push(config);
    this.#bind(Object.entries(config.vars ?? {}).map(([name, text]) => variable(name, String(text))));
    const domains = routesIn(config).filter(({ custom_domain }) => custom_domain);
    if (domains.length > 0) this.domains = domains.map(({ pattern }) => ({ hostname: pattern, service: config.name }));
    return { version: 'new', targets: [ADDRESS] };
  }

  /** Cloudflare's API. */
  async respond(url: string, { method, body }: Options): Promise<Response> {
    const path = url.replace(/^.*?(?=\/(accounts|zones)\b)/, '');
    this.requests.push(path);
    this.onRequest?.(path);
    for (const [part, status] of this.faults) if (path.includes(part)) return failure(status, 10_013, 'Injected');
    if (method === 'DELETE') {
      this.deletions.push(path.split('/').at(-1)!);
      this.bindings = undefined;
    } else if (method === 'PATCH') this.settings = JSON.parse(String(body));
    else if (path.includes('/versions') && this.bindings === undefined) return failure(404, 10_007, 'No such Worker');
    return Response.json({ success: true, result: method === 'GET' ? this.#read(path) : null });
  }

  #read(path: string): unknown {
    const results = {
      '/zones': this.hasZone ? [{ status: 'active' }] : [],
      '/versions/': { resources: { bindings: this.bindings } },
      '/versions': { items: [{ id: 'old', metadata: { created_on: '2026-01-01T00:00:00Z' } }] },
      '/workers/workers/': { subdomain: { enabled: true, url: ADDRESS } },
      '/subdomain': { subdomain: 'acme' },
      '/domains': this.domains,
      '/routes': this.routes,
      '/settings': this.settings,
      '/references': { services: { incoming: this.dependants.map((service) => ({ service })) } },
      '/tails': [],
      '/accounts': { name: 'Acme' },
    };
    return Object.entries(results).find(([part]) => path.includes(part))![1];
  }

  /** The deployment. It cannot make a backup. */
  serve(method: string, path: string): object {
    if (this.deploymentError !== undefined && path.includes(this.failingPath)) throw this.deploymentError;
    if (path.endsWith('/info')) return { keyId: this.#keyId };
    if (path.includes('/clusters?')) return { metadata: {}, items: this.clusters };
    if (path === CODE_VERSION_PATH)
      return { codeVersion: 'new', replicas: { current: 3, outdated: 0, unreachable: 0 } };
    if (path === CLUSTER_PATH) return this.cluster;
    if (path === '/readyz' || path === '/version') return {};
    throw new ApiError(400, `${method} ${path} is not served`);
  }

  async transfer(method: string, path: string, body: unknown): Promise<Transfer> {
    const result = this.serve(method, path);
    if (method === 'PUT') this.updates.push(body);
    return { headers: {}, body: Readable.from([JSON.stringify(result)]) };
  }
}
