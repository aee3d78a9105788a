/** Routes a request to its cluster. */

import { isSameSecret } from '../apiserver/authn/static-token.ts';
import { bootstrap, isBootstrapped } from '../apiserver/bootstrap/index.ts';
import { paceArrival } from '../apiserver/flowcontrol/watch-stage.ts';
import type { ClientRequest } from '../apiserver/request/client-request.ts';
import { answerError } from '../apiserver/request/error-response.ts';
import { requestInfo } from '../apiserver/request/info.ts';
import { releaseMemory } from '../apiserver/request/memory.ts';
import { ReplayableRequest } from '../apiserver/request/replayable.ts';
import { decodedPath, pathPrefixOf, requestUrl, writtenPath } from '../apiserver/request/url.ts';
import { serveCodeVersion, withCodeVersion } from '../apiserver/routes/code-version.ts';
import { newEncryption } from '../apiserver/tenants/encryption/settings.ts';
import { CLUSTERS } from '../apiserver/tenants/management.ts';
import { clusterNameOf } from '../apiserver/tenants/resolve.ts';
import { operatorTokens } from '../apiserver/tenants/root-key.ts';
import { ifAbsent } from '../apiserver/tenants/settings.ts';
import type { TenantSource } from '../apiserver/tenants/settings-source.ts';
import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import { MAIN } from '../keyspace/shared/shards.ts';
import type { RequestInfo } from '../machinery/api/identity.ts';
import { DEFAULT_RELEASE, releaseOf } from '../machinery/api/releases.ts';
import { labelBelow } from '../machinery/meta/ingress.ts';
import {
  badRequest,
  conflict,
  methodNotAllowed,
  noSuchResource,
  tooManyRequests,
  unauthorized,
} from '../machinery/status/status.ts';
import { serveCluster, serveVersion } from '../management/routes/cluster.ts';
import { CreationRecordError } from '../protocol/groups/creation.ts';
import type { Members } from '../protocol/groups/members.ts';
import { isSpread, placementOf } from '../protocol/groups/placement.ts';
import { logPlatformError } from '../protocol/platform-errors.ts';
import { StorageLostError } from '../protocol/storage/keyspace.ts';
import { consoleRedirect } from './browser.ts';
import type { ClientCall } from './call.ts';
import { installConfiguredDefinitions } from './default-definitions.ts';
import { applyConfiguredVersion, reportVersion } from './default-version.ts';
import type { IsolateDeployment } from './deployment.ts';
import { requireRootKey } from './environment.ts';
import { serveIngress } from './ingress.ts';
import { noSuchCluster } from './not-serving.ts';
import { type OperatorRoute, operatorRouteOf } from './operator-routes.ts';
import { hasCredentials, type TenantRuntime } from './runtime.ts';

const CLUSTER_NAME = /^[a-z0-9-]{1,63}$/;

type LookUp = (name: string) => Promise<TenantRef | undefined> | TenantRef | undefined;

export const errorResponse = (error: unknown, request: ClientRequest): Response =>
  answerError(error, request, new URLSearchParams());

/** The pipeline's match, for paths below `/gunwale/`. Other requests are not matched twice. */
function ownInfo({ method, url }: ClientRequest): RequestInfo | undefined {
  const path = writtenPath(url);
  const isOwn = decodedPath(path.slice(pathPrefixOf(path).length)).startsWith('/gunwale/');
  return isOwn ? requestInfo(method, path, new URLSearchParams()) : undefined;
}

/** The operator's routes bypass authorization, so they would act with the operator's rights. */
function rejectImpersonation({ headers }: ClientRequest): void {
  if ([...headers].some(([name]) => name.startsWith('impersonate-')))
    throw badRequest("the operator's routes do not support impersonation");
}

export class Router {
  readonly deployment: IsolateDeployment;
  /** The source that `default` has been created for, or brought in line with. */
  #defaultSource: TenantSource | undefined;
  /** The source with which `default` was last made ready for its clients. */
  #servedSource: TenantSource | undefined;
  #systemCreated = false;

  constructor(deployment: IsolateDeployment) {
    this.deployment = deployment;
  }

  /** Throws status errors. */
  route(original: ClientRequest): Promise<Response> {
    const { baseHost, ingressDomain } = this.deployment.environment;
    const label = labelBelow(original.url.split('/', 3)[2] ?? '', ingressDomain);
    if (label !== undefined) return serveIngress(this.deployment, original, label);
    const name = clusterNameOf(original.url, baseHost);
    const info = ownInfo(original);
    // The host names one cluster, and the path another.
    if (info?.prefix && info.prefix !== `/clusters/${name}`) throw noSuchResource();
    // Only as written, because a firewall rule may guard these paths.
    const operatorRoute = info && operatorRouteOf(writtenPath(original.url).slice(info.prefix.length), name);
    if (operatorRoute !== undefined) return this.#serveOperator(original, name, operatorRoute);
    const redirect = consoleRedirect(original, name);
    if (redirect !== undefined) return Promise.resolve(redirect);
    const shard = info?.route === '/gunwale/shards/{shard}/replicas' ? info.params.shard : undefined;
    const serve = (): Promise<Response> => this.#serve(name, new ReplayableRequest(original), shard !== undefined);
    const response = paceArrival(original, () => this.#knownName(name), serve);
    if (shard === undefined) return response;
    return response.then(async (done) =>
      withCodeVersion(this.deployment.env, await this.#noteMembers(name, shard, done)),
    );
  }

  #serveCodeVersion(): Promise<Response> {
    const { env, environment, defaultRuntime, systemRuntime } = this.deployment;
    const system = environment.rootKey === undefined ? [] : [systemRuntime.shards()];
    return serveCodeVersion(env, [defaultRuntime.shards(), ...system]);
  }

  #isDefault(name: string): boolean {
    return name === 'default' || name === this.deployment.environment.source.defaultTenant.name;
  }

  #knownName(name: string | undefined): string | undefined {
    if (name === undefined || this.#isDefault(name)) return 'default';
    return name === 'system' || this.deployment.directory.cached(name) !== undefined ? name : undefined;
  }

  #serve(name: string | undefined, request: ReplayableRequest, isReplicaRoute: boolean): Promise<Response> {
    if (name === undefined || this.#isDefault(name)) return this.#serveDefault(request);
    if (name === 'system') return this.#serveSystem(request);
    if (this.deployment.environment.rootKey === undefined) return this.#serveDefault(request);
    if (!CLUSTER_NAME.test(name)) throw noSuchResource();
    return this.#serveNamed(name, request, isReplicaRoute);
  }

  /** Throws 503 without a root key. */
  async #isOperator({ headers }: ClientRequest): Promise<boolean> {
    for (const token of await operatorTokens(requireRootKey(this.deployment.env)))
      if (await isSameSecret(headers.get('authorization') ?? '', `Bearer ${token}`)) return true;
    return false;
  }

  async #manageDefault(request: ClientRequest): Promise<Response> {
    const { ref } = this.deployment.defaultRuntime;
    return serveCluster(request, this.deployment, this.deployment.open(ref), async (changesStatus) => {
      await this.#recordExisting(this.deployment.defaultRuntime);
      if (changesStatus) reportVersion(this.deployment);
    });
  }

  async #manageVersion(request: ClientRequest): Promise<Response> {
    const { ref, source } = this.deployment.defaultRuntime;
    if (!source.needsRecord && this.#defaultSource !== source) await this.#createDefault();
    return serveVersion(request, this.deployment.open(ref), () => reportVersion(this.deployment));
  }

  /** For a cluster that an earlier release may have created. It has served already, so a failure does not stop it. */
  #recordExisting(runtime: TenantRuntime): Promise<void> {
    return this.deployment
      .recordCreation(runtime)
      .catch((error: unknown) => logPlatformError(`recording cluster ${runtime.ref.name}`, error));
  }

  async #requireOperator(request: ClientRequest): Promise<void> {
    if (await this.#isOperator(request)) return rejectImpersonation(request);
    throw unauthorized(
      'This is not the operator token of this deployment: use the root key that it was deployed with.',
    );
  }

  /** The runtime of a cluster, found without a quorum in it or in `system`. */
  async #runtimeNamed(name: string | undefined, lookUp: LookUp): Promise<TenantRuntime> {
    const { defaultRuntime, systemRuntime } = this.deployment;
    if (name === undefined || this.#isDefault(name)) return defaultRuntime;
    if (name === 'system') return systemRuntime;
    const ref = CLUSTER_NAME.test(name) ? await lookUp(name) : undefined;
    if (ref === undefined) throw noSuchCluster(name);
    return this.deployment.runtimeOf(ref);
  }

  /** A passive read would miss an entry that `system` has only in its log. */
  readonly #findInSurvivor: LookUp = async (name) =>
    (await import('./replica-source.ts'))
      .findInSurvivor(this.deployment, name)
      .catch(() => this.deployment.directory.lookUp(name, true));

  async #serveOperator(request: ClientRequest, name: string | undefined, route: OperatorRoute): Promise<Response> {
    const { handler, methods } = route;
    const { changeError } = this.deployment.defaultRuntime.source;
    // Such a Worker may have no operator token.
    if (handler === 'cluster' && changeError !== undefined) throw conflict(CLUSTERS, 'default', changeError);
    if (handler !== 'codeVersion') await this.#requireOperator(request);
    if (!methods.includes(request.method)) throw methodNotAllowed();
    if (handler === 'codeVersion') return this.#serveCodeVersion();
    if (handler === 'cluster') return this.#manageDefault(request);
    if (handler === 'version') return this.#manageVersion(request);
    const [serve, runtime] = await Promise.all([handler(), this.#runtimeNamed(name, this.#findInSurvivor)]);
    return serve(request, this.deployment, runtime, route.parameter).finally(() => releaseMemory(request));
  }

  /** The cluster's own isolate may have served the request, so the members are taken from the response. */
  async #noteMembers(name: string | undefined, shard: string, response: Response): Promise<Response> {
    if (!response.ok) return response;
    const { done = true, members } = await response.clone().json<{ done?: boolean; members: Members }>();
    const cached: LookUp = (named) => this.deployment.directory.cached(named);
    const runtime = done ? await this.#runtimeNamed(name, cached).catch(() => undefined) : undefined;
    if (runtime !== undefined && (shard !== MAIN || members.voters.some((id) => !runtime.ref.members.includes(id))))
      await this.deployment.repairs.noteMembers(runtime, shard, members);
    return response;
  }

  /** Throws as the deployment does. */
  async #serveClient(runtime: TenantRuntime, call: ClientCall): Promise<Response> {
    const { doubts } = runtime;
    let failed = true;
    try {
      const response = await this.deployment.serve(runtime, call);
      failed = response.status === 500;
      if (response.status < 400) this.deployment.repairs.catchUp(runtime);
      return response;
    } finally {
      if (failed && runtime.doubts !== doubts) this.deployment.repairs.checkStorage(runtime);
    }
  }

  #serveDefault(request: ReplayableRequest): Promise<Response> {
    const runtime = this.deployment.defaultRuntime;
    const serve = (access: ClientCall['access']): Promise<Response> => this.#serveClient(runtime, { access, request });
    if (runtime.source.needsRecord || this.#servedSource === runtime.source) return serve('client');
    return this.#prepareDefault().then(
      () => serve('client'),
      (error: Error) => {
        if (error instanceof StorageLostError) this.deployment.repairs.checkStorage(runtime);
        if (error instanceof StorageLostError || error instanceof CreationRecordError) throw error;
        // The request continues and reports a missing quorum itself.
        console.error('bootstrap failed', error.message);
        return serve('unbootstrapped');
      },
    );
  }

  /** The check of a version only calls {@link #createDefault}, so a dry run creates no CRDs. */
  async #prepareDefault(): Promise<void> {
    const { ref, source } = this.deployment.defaultRuntime;
    if (this.#defaultSource !== source) await this.#createDefault();
    const restarted = this.#servedSource === undefined && source.restartsWithIsolate;
    await installConfiguredDefinitions(this.deployment.open(ref), restarted);
    this.#servedSource = source;
  }

  /** A cluster that needs no settings record is created by its first request. */
  async #createDefault(): Promise<void> {
    const { defaultRef, rootKey } = this.deployment.environment;
    const tenant = this.deployment.open(defaultRef);
    const { source } = tenant;
    if (!(await isBootstrapped(tenant.view().passive.records)) && !(await isBootstrapped(tenant.keyspace()))) {
      await this.deployment.recordCreation(this.deployment.defaultRuntime);
      const config = source.requestedVersion;
      const first = {
        encryption: newEncryption(),
        ...(config && { kubernetesVersion: config, requestedVersions: { config } }),
      };
      const isStored = rootKey !== undefined || releaseOf(first) !== DEFAULT_RELEASE;
      const stored = isStored ? await tenant.updateSettings((current) => ({ ...first, ...current })) : undefined;
      await bootstrap(source.load(defaultRef, stored), defaultRef.uid, tenant.keyspace(), new Date());
      if (releaseOf(stored) !== DEFAULT_RELEASE) reportVersion(this.deployment);
    } else {
      await applyConfiguredVersion(this.deployment);
      // 0.3.0 purged shards without telling the folder.
      this.deployment.keep(
        this.deployment.updateFolder().catch((error: unknown) => logPlatformError('updating cluster.json', error)),
      );
    }
    this.#defaultSource = source;
  }

  async #serveSystem(request: ReplayableRequest): Promise<Response> {
    if (!this.#systemCreated && (await this.#isOperator(request))) await this.#prepareSystem(request);
    return this.deployment.serve(this.deployment.systemRuntime, { access: 'client', request });
  }

  /** Between regions the checks take several round trips, so they run beside the request if nothing seems to be missing. */
  async #prepareSystem(request: ClientRequest): Promise<void> {
    if (!isSpread(placementOf(this.deployment.env)) || !(await this.#hasSystem())) return this.#createSystem(request);
    this.#systemCreated = true;
    this.deployment.keep(
      this.#createSystem(request).catch((error: unknown) => {
        this.#systemCreated = false;
        logPlatformError('checking cluster system', error);
      }),
    );
  }

  async #hasSystem(): Promise<boolean> {
    const { isInstalled } = await import('../management/lifecycle/install.ts');
    const runtime = this.deployment.systemRuntime;
    const passive = runtime.view().passive.records;
    const found = await Promise.all([runtime.server(), isBootstrapped(passive), isInstalled(passive)]).catch(ifAbsent);
    return found?.every(Boolean) ?? false;
  }

  /** Idempotent, so that the next operator request completes an interrupted creation. */
  async #createSystem(request: ClientRequest): Promise<void> {
    const { system, systemRuntime } = this.deployment;
    const origin = `https://${requestUrl(request.url).host}`;
    const stored = (await system.settings()) ?? (await system.updateSettings((first) => ({ origin, ...first })));
    await this.#recordExisting(systemRuntime);
    await bootstrap(await systemRuntime.configOf(stored), system.ref.uid, system.keyspace(), new Date(), {
      withLoopResults: true,
    });
    await (await import('../management/lifecycle/install.ts')).installManagement(this.deployment);
    this.#systemCreated = true;
  }

  /** A cached directory entry is used until the tenant's response casts doubt on it. */
  async #serveNamed(name: string, request: ReplayableRequest, isReplicaRoute: boolean): Promise<Response> {
    const { directory } = this.deployment;
    const cached = directory.cached(name);
    const ref = cached ?? (await directory.lookUp(name, hasCredentials(request)));
    if (ref === undefined) throw noSuchCluster(name);
    const runtime = this.deployment.runtimeOf(ref);
    const { doubts } = runtime;
    const response = await this.#serveTenant(ref, request, isReplicaRoute);
    this.deployment.measure(runtime);
    if (response.status < 400 && cached === undefined) this.deployment.repairs.checkDirectory(runtime);
    if (response.status < 400 || (!runtime.deleted && runtime.doubts === doubts)) return response;
    const current = await directory.lookUp(name, hasCredentials(request)).catch(() => ref);
    if (current?.uid === ref.uid && !runtime.deleted) return response;
    if (current?.uid !== ref.uid) this.deployment.evict(ref.uid);
    if (current === undefined || current.uid === ref.uid) throw noSuchCluster(name);
    if (!request.canReplay) throw tooManyRequests(`cluster "${name}" was created again, please try again`, 1);
    return this.#serveTenant(current, request, isReplicaRoute);
  }

  async #serveTenant(ref: TenantRef, request: ReplayableRequest, isReplicaRoute: boolean): Promise<Response> {
    try {
      const byOperator = isReplicaRoute && (await this.#isOperator(request));
      if (byOperator) rejectImpersonation(request);
      const access = byOperator ? 'operator' : 'client';
      return await this.#serveClient(this.deployment.runtimeOf(ref), { access, request });
    } catch (error) {
      return errorResponse(error, request);
    }
  }
}
