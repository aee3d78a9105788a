/** A mock of the part of Cloudflare's API that wrangler uses to deploy a Worker. Uploads run on the edge rig. */
import { randomUUID } from 'node:crypto';
import { createServer, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import type { WorkerSettings } from '../../../src/cli/deploy/dashboard.ts';
import type { Binding } from '../../../src/cli/deploy/wrangler.ts';
import { listen } from '../../e2e/cli/run.ts';
import { type Bundle, bundleOfUpload } from '../../edge/rig/bundle.ts';
import { type Rig, startRig } from '../../edge/rig/rig.ts';
import { WORKERS_HOST } from './zone.ts';

const TOKEN = 'mock-api-token';
const UPLOAD_TOKEN = 'mock-upload-token';
const DEFAULT_DELAY_SECONDS = 30;
const MAX_VARIABLE_BYTES = 5 * 1024;

interface Strategy {
  mode: 'immediate' | 'deferred';
  max_delay?: number;
}

interface Metadata extends WorkerSettings {
  compatibility_flags?: string[];
  code_update_strategy?: Strategy;
  bindings: Binding[];
  keep_bindings?: string[];
  assets?: { jwt: string; config: { _headers?: string; run_worker_first?: string[] } };
  migrations?: { new_tag: string };
}

export const failure = (status: number, code: number, message: string): Error =>
  Object.assign(new Error(message), { status, code });

export class MockCloudflare {
  /** Routes and handlers call every Worker `gunwale`, whatever its name. */
  name = 'gunwale';
  /** The account's other Workers, which are served through this one's address. */
  others: MockCloudflare[] = [];
  /** If false, uploads are only stored. */
  runsUploads = true;
  /** By route, the statuses with which its next requests fail. */
  readonly faults = new Map<string, number[]>();
  /** The routes of all requests. */
  readonly requests: string[] = [];
  plan: 'free' | 'paid' = 'paid';
  /** Undefined until the Worker exists. Secrets have their text here. */
  bindings: Binding[] | undefined;
  /** The account's, on workers.dev. */
  subdomain: string | undefined = 'mock';
  /** Both are off after the upload that creates the Worker. */
  workersDev = true;
  previewUrls = true;
  /** What the dashboard can change too. Log settings belong to the script, and the others to a version. */
  settings: WorkerSettings = {};
  /** Of each deployment. */
  readonly strategies: (Strategy | undefined)[] = [];
  /** Replaces the requested strategy, as for an update that spreads slowly. */
  forcedStrategy: Strategy | undefined;
  /** The account's. Undefined: every name is a zone. */
  zones: string[] | undefined;
  domains: string[] = [];
  routes: unknown = [];
  rig: Rig | undefined;
  /** Every attempted upload. */
  readonly uploads: Metadata[] = [];
  /** The last manifest of static assets, and the contents by hash. */
  manifest: Record<string, { hash: string }> = {};
  readonly assets = new Map<string, string>();
  /** Called before an upload is processed. */
  onUpload: (() => unknown) | undefined;
  /** Further routes, such as `DELETE services/gunwale`. They come first. */
  readonly handlers = new Map<string, (body: Response, url: string) => unknown>();
  /** The tag of the last Durable Object migration. */
  migration: string | undefined;
  #version = randomUUID();
  #bundle: Bundle | undefined;

  readonly #server = createServer(async (incoming, response) => {
    try {
      response.end(JSON.stringify({ success: true, errors: [], result: await this.#respond(incoming) }));
    } catch (error) {
      const { status = 400, code = 1, message } = error as Error & { status?: number; code?: number };
      response.writeHead(status).end(JSON.stringify({ success: false, errors: [{ code, message }], result: null }));
    }
  });

  /** Returns the environment of a logged-in wrangler. */
  async listen(): Promise<NodeJS.ProcessEnv> {
    const url = `http://127.0.0.1:${await listen(this.#server)}`;
    return { CLOUDFLARE_API_BASE_URL: url, CLOUDFLARE_API_TOKEN: TOKEN, CLOUDFLARE_ACCOUNT_ID: 'account' };
  }

  async close(): Promise<void> {
    this.#server.close().closeAllConnections();
    await this.rig?.stop();
  }

  /** The id of the newest upload. */
  get version(): string {
    return this.#version;
  }

  /** Variables and secrets. */
  get values(): Record<string, string> {
    return Object.fromEntries((this.bindings ?? []).flatMap(({ name, text }) => (text ? [[name, text]] : [])));
  }

  async #respond(incoming: IncomingMessage): Promise<unknown> {
    const body = new Response(await buffer(incoming), {
      headers: { 'content-type': incoming.headers['content-type'] ?? '' },
    });
    if (incoming.headers.authorization === `Bearer ${UPLOAD_TOKEN}`) return this.#uploadAssets(await body.formData());
    if (incoming.headers.authorization !== `Bearer ${TOKEN}`) throw failure(403, 10000, 'Authentication error');
    const route = `${incoming.method} ${incoming.url!.split('?')[0]!.replace('/accounts/account/workers/', '')}`;
    const all = [this, ...this.others];
    const worker = all.find(({ name }) => route.split('/').includes(name)) ?? this;
    return worker.#serve(route.replace(`/${worker.name}`, '/gunwale'), body, incoming.url!, all);
  }

  async #serve(route: string, body: Response, url: string, all: MockCloudflare[]): Promise<unknown> {
    this.requests.push(route);
    const fault = this.faults.get(route)?.shift();
    if (fault !== undefined) throw failure(fault, fault === 403 ? 10000 : 10013, `Injected ${fault}`);
    if (this.handlers.has(route)) return this.handlers.get(route)!(body, url);
    if (route === 'GET subdomain' && this.subdomain === undefined) throw failure(404, 10007, 'No subdomain.');
    if (route === 'GET subdomain') return { subdomain: this.subdomain };
    if (route === 'GET domains') {
      const query = new URL(url, 'http://mock').searchParams;
      return all
        .flatMap(({ name, domains }) => domains.map((hostname) => ({ hostname, service: name })))
        .filter((domain) => Object.entries(domain).every(([field, value]) => (query.get(field) ?? value) === value));
    }
    if (route === 'GET /accounts/account') return { name: 'Mock account' };
    // With workers.dev off, wrangler checks that no other Worker has the routes.
    if (route === 'GET /zones') {
      const name = new URL(url, 'http://mock').searchParams.get('name')!;
      return (this.zones?.includes(name) ?? true) ? [{ id: 'zone', status: 'active' }] : [];
    }
    if (route === 'GET /zones/zone/workers/routes')
      return (this.routes as object[]).map((each) => ({ ...each, script: this.name }));
    if (route === 'GET /accounts/account/r2/buckets/backups') return { name: 'backups' };
    if (route === 'POST scripts/gunwale/assets-upload-session') return this.#beginAssets(await body.json());
    if (route === 'PUT scripts/gunwale') {
      const uploaded = await this.#upload(await body.formData());
      const { logpush, tail_consumers, observability } = this.uploads.at(-1)!;
      this.settings = { logpush, tail_consumers, observability };
      await this.#deploy(this.uploads.at(-1)!.code_update_strategy);
      return uploaded;
    }
    if (this.bindings === undefined) throw failure(404, 10007, 'This Worker does not exist on your account.');
    const handler = this.#routes(body, all)[route];
    if (handler === undefined) throw failure(404, 7003, `The mock has no route ${route}`);
    return handler();
  }

  #routes(body: Response, all: MockCloudflare[]): Record<string, () => unknown> {
    const id = this.#version;
    const visible = this.bindings!.map((each) => (each.type === 'secret_text' ? { ...each, text: undefined } : each));
    const url = this.subdomain && `https://${WORKERS_HOST}`;
    const subdomain = { enabled: this.workersDev, previews_enabled: this.previewUrls, url };
    return {
      'GET services/gunwale': () => ({
        default_environment: { script: { tag: 'tag', migration_tag: this.migration } },
      }),
      'GET scripts/gunwale/versions': () => ({ items: [{ id, metadata: { created_on: '2026-01-01T00:00:00Z' } }] }),
      [`GET scripts/gunwale/versions/${id}`]: () => ({ id, resources: { bindings: visible } }),
      'POST scripts/gunwale/versions': async () => this.#upload(await body.formData()),
      'GET scripts/gunwale/deployments': () => ({ deployments: [{ versions: [{ version_id: id, percentage: 100 }] }] }),
      'POST scripts/gunwale/deployments': async () => {
        await this.#deploy(((await body.json()) as Pick<Metadata, 'code_update_strategy'>).code_update_strategy);
        return { id: randomUUID() };
      },
      'GET scripts/gunwale/secrets': () => visible.filter(({ type }) => type === 'secret_text'),
      'GET scripts/gunwale/settings': () => ({ ...this.settings, bindings: visible }),
      'GET services/gunwale/environments/production/routes': () => this.routes,
      'PATCH scripts/gunwale/script-settings': async () => Object.assign(this.settings, await body.json()),
      'GET scripts/gunwale/subdomain': () => subdomain,
      'GET workers/gunwale': () => ({ subdomain }),
      'POST scripts/gunwale/subdomain': async () => {
        const { enabled, previews_enabled = enabled } = (await body.json()) as Partial<typeof subdomain>;
        if (enabled && this.subdomain === undefined) throw failure(400, 10063, 'You need a workers.dev subdomain.');
        [this.workersDev, this.previewUrls] = [enabled === true, previews_enabled === true];
        return { enabled, previews_enabled };
      },
      'POST scripts/gunwale/domains/changeset': () => ({ added: [], removed: [], updated: [], conflicting: [] }),
      'PUT scripts/gunwale/routes': async () => {
        this.routes = await body.json();
        return this.routes;
      },
      'PUT scripts/gunwale/domains/records': async () => {
        const sent = (await body.json()) as { origins: { hostname: string }[]; override_existing_origin: boolean };
        const hosts = sent.origins.map(({ hostname }) => hostname);
        const owners = all.filter((other) => other !== this && other.domains.some((host) => hosts.includes(host)));
        if (owners.length > 0 && !sent.override_existing_origin) throw failure(409, 100116, 'The domain is in use.');
        for (const owner of owners) owner.domains = owner.domains.filter((host) => !hosts.includes(host));
        this.domains = hosts;
        return {};
      },
    };
  }

  #beginAssets({ manifest }: Pick<MockCloudflare, 'manifest'>): object {
    this.manifest = manifest;
    const missing = Object.values(manifest).flatMap(({ hash }) => (this.assets.has(hash) ? [] : hash));
    return { jwt: UPLOAD_TOKEN, buckets: missing.length > 0 ? [missing] : [] };
  }

  async #uploadAssets(form: FormData): Promise<object> {
    for (const [hash, part] of form)
      this.assets.set(hash, Buffer.from(await (part as File).text(), 'base64').toString());
    return { jwt: UPLOAD_TOKEN };
  }

  async #upload(form: FormData): Promise<object> {
    const metadata = JSON.parse(form.get('metadata') as string) as Metadata;
    this.uploads.push(metadata);
    await this.onUpload?.();
    if (this.plan === 'free' && metadata.limits)
      throw failure(400, 100328, 'CPU limits are not supported for this plan.');
    if (metadata.bindings.some(({ text = '' }) => Buffer.byteLength(text) > MAX_VARIABLE_BYTES))
      throw failure(400, 10054, 'A variable is too large.');
    if (this.bindings === undefined) [this.workersDev, this.previewUrls] = [false, false];
    const kept = (this.bindings ?? []).filter(({ name, type }) => {
      const given = metadata.bindings.find((binding) => binding.name === name);
      return given ? given.type === 'inherit' : metadata.keep_bindings?.includes(type);
    });
    this.bindings = [...kept, ...metadata.bindings.filter(({ type }) => type !== 'inherit')];
    this.migration = metadata.migrations?.new_tag ?? this.migration;
    this.#version = randomUUID();
    this.#bundle = await bundleOfUpload(form);
    return { id: this.#version, deployment_id: this.#version, resources: { script: { etag: 'etag' } } };
  }

  /** Serves the newest upload. */
  async #deploy(requested: Strategy | undefined): Promise<void> {
    this.strategies.push(requested);
    const { placement, limits } = this.uploads.at(-1)!;
    Object.assign(this.settings, { placement, limits });
    if (!this.runsUploads) return;
    const strategy = this.forcedStrategy ?? requested;
    const [bundle, bindings, id] = [this.#bundle!, this.values, this.#version];
    const deferMs = strategy?.mode === 'immediate' ? 0 : (strategy?.max_delay ?? DEFAULT_DELAY_SECONDS) * 1000;
    if (this.rig) await this.rig.redeploy({ bundle, bindings, id, deferMs });
    else this.rig = await startRig({ versions: { [id]: bundle }, bindings, isolates: 2, rtt: 0 });
  }
}
