import { recordsOf } from '../../keyspace/shared/pages.ts';
import { isEmpty, visitPage } from '../../keyspace/shared/single-page.ts';
import { condition, mapOf } from '../../machinery/api/fields.ts';
import { deepCopy, isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { CLEANUP_FINALIZER, establish, withConditions } from '../../machinery/extensions/establish.ts';
import type { ListRequest } from '../../protocol/storage/keyspace.ts';
import { namedAs } from '../admission/lookup.ts';
import type { RequestContext } from '../context/context.ts';
import { currentPolicy } from '../policy/bundle.ts';
import { managed } from '../resources/managers.ts';
import { readConfirmed, type Scope } from '../resources/scope.ts';
import { deleteRecords, unlessGone } from './delete/delete.ts';
import { toObject } from './present.ts';
import { updateObject } from './update.ts';

const definitions = (): Resource => builtins.get('apiextensions.k8s.io/v1')!.get('customresourcedefinitions')!;

const scopeOf = (ctx: RequestContext, name: string): Scope => ({
  ctx,
  resource: definitions(),
  subresource: 'status',
  namespace: '',
  name,
  options: { dryRun: false },
});

/**
 * The definitions of a group, which their keys tell (`plural.group`): the policy knows all keys, and those of other groups,
 * of which a tenant may have a thousand, are not read. The bulk of each is dropped, since a group may not fit in memory.
 */
async function definitionsOf(ctx: RequestContext, group: string): Promise<KubeObject[]> {
  const row = definitions();
  const prefix = `${row.storage!.prefix}/`;
  const { compiled } = await currentPolicy(ctx.tenant, ctx.policy.bare);
  const isOfGroup = (key: string) => key.startsWith(prefix) && key.slice(key.indexOf('.', prefix.length) + 1) === group;
  const values = [...compiled.keys()].filter(isOfGroup).map((key) => key.slice(prefix.length));
  if (values.length === 0) return [];
  const selector = namedAs(values);
  const request: ListRequest = { prefix, selector, limit: 0, consistency: { type: 'linearizable' } };
  const out: KubeObject[] = [];
  for await (const record of recordsOf(ctx.keyspace, request, { signal: ctx.request.signal })) {
    const definition = toObject(row, record);
    delete mapOf(definition.spec).versions;
    delete definition.metadata.annotations?.['kubectl.kubernetes.io/last-applied-configuration'];
    // Parsed strings may be slices of the whole text, which a copy does not keep alive.
    out.push(structuredClone(definition));
  }
  return out;
}

const groupOf = (definition: KubeObject) => (isObject(definition.spec) ? definition.spec.group : undefined);

/**
 * Accepts or refuses the names of the definitions of one group, and establishes those whose names are free: what
 * upstream's naming and establishing controllers do, at once. Its write is apart from the one that made it necessary,
 * as theirs are.
 */
export async function settleDefinitions(ctx: RequestContext, group: unknown): Promise<void> {
  const all = await definitionsOf(ctx, String(group));
  const own = all
    .filter((definition) => definition.metadata.deletionTimestamp === undefined)
    .sort((a, b) => ((a.metadata.creationTimestamp ?? '') < (b.metadata.creationTimestamp ?? '') ? -1 : 1));
  for (const definition of own) {
    const others = all.filter((other) => other.metadata.name !== definition.metadata.name);
    const status = establish(definition, others, formatTime(ctx.now()));
    if (status === undefined) continue;
    const settle = (current: KubeObject) => establish(current, others, formatTime(ctx.now()));
    await writeStatus(ctx, definition.metadata.name!, settle);
    definition.status = status;
  }
}

/** Writes what `change` makes of a definition's status, as the server's own; undefined leaves it. */
async function writeStatus(
  ctx: RequestContext,
  name: string,
  change: (definition: KubeObject) => JsonObject | undefined,
): Promise<void> {
  const scope = scopeOf(ctx, name);
  const transform = (existing: KubeObject | undefined) => {
    const status = change(existing!);
    if (status === undefined) return existing!;
    return managed(scope, { fieldManager: 'kube-apiserver' }, existing, { ...deepCopy(existing!), status });
  };
  await unlessGone(updateObject(scope, { raw: true, transform }));
}

const IN_PROGRESS = {
  type: 'Terminating',
  status: 'True',
  reason: 'InstanceDeletionInProgress',
  message: 'CustomResource deletion is in progress',
} as const;

/** Tells in the status of a definition that its objects are being deleted. */
const tellProgress = (ctx: RequestContext, name: string): Promise<void> =>
  writeStatus(ctx, name, ({ status }) => {
    const known = condition(mapOf(status).conditions, IN_PROGRESS.type);
    if (known?.reason === IN_PROGRESS.reason) return undefined;
    return withConditions(mapOf(status), [IN_PROGRESS], formatTime(ctx.now()));
  });

/** The row by which the objects of a definition are deleted: it need not be served any more. */
function rowOf(definition: KubeObject): Resource {
  const spec = definition.spec as JsonObject & {
    group: string;
    scope: string;
    names: JsonObject;
    versions: JsonObject[];
  };
  const version = String(spec.versions.find((v) => v.storage === true)?.name ?? '');
  const resource = String(spec.names.plural);
  const groupVersion = `${spec.group}/${version}`;
  return {
    ...definitions(),
    group: spec.group,
    version,
    groupVersion,
    resource,
    kind: String(spec.names.kind),
    namespaced: spec.scope === 'Namespaced',
    subresources: new Map(),
    subresourceStrategies: new Map(),
    storage: { apiVersion: groupVersion, prefix: `/registry/${spec.group}/${resource}` },
    custom: {
      schema: undefined,
      schemas: new Map(),
      versions: new Map(),
      generation: Number(definition.metadata.generation ?? 1),
      preserveUnknownFields: true,
      printerColumns: [],
      replicasPaths: {},
    },
  };
}

async function terminatingDefinition(ctx: RequestContext, name: string): Promise<KubeObject | undefined> {
  const record = await readConfirmed(ctx, `${definitions().storage!.prefix}/${name}`);
  const definition = record && toObject(definitions(), record);
  return definition?.metadata.deletionTimestamp === undefined ? undefined : definition;
}

/**
 * Deletes one page of the objects of a definition that is being deleted. Returns the key after which the next page starts,
 * for the control loop to go on.
 */
export async function emptyDefinition(ctx: RequestContext, name: string, after = ''): Promise<string | undefined> {
  const definition = await terminatingDefinition(ctx, name);
  if (definition === undefined) return undefined;
  const resource = rowOf(definition);
  const next = await visitPage(
    ctx.keyspace,
    { prefix: `${resource.storage!.prefix}/`, after },
    (records) => deleteRecords({ ctx, resource, options: { dryRun: false }, deletion: 'own' }, records, true),
    ctx.request.signal,
  );
  await releaseIfEmpty(ctx, definition);
  return next;
}

/** Lets a definition that is being deleted go once its last object is gone. */
export async function finishDefinition(ctx: RequestContext, name: string): Promise<void> {
  const definition = await terminatingDefinition(ctx, name);
  if (definition !== undefined) await releaseIfEmpty(ctx, definition);
}

async function releaseIfEmpty(ctx: RequestContext, definition: KubeObject): Promise<void> {
  const { name = '' } = definition.metadata;
  if (!(await isEmpty(ctx.keyspace, { prefix: `${rowOf(definition).storage!.prefix}/` })))
    return tellProgress(ctx, name);
  const released = updateObject(
    { ...scopeOf(ctx, name), subresource: '' },
    {
      internal: true,
      transform: (existing) => {
        const next = deepCopy(existing!);
        next.metadata.finalizers = (next.metadata.finalizers ?? []).filter((other) => other !== CLEANUP_FINALIZER);
        return next;
      },
    },
  );
  await unlessGone(released);
  await settleDefinitions(ctx, groupOf(definition));
}
