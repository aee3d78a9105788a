import { mapOf, text } from '../../../machinery/api/fields.ts';
import { requirementsOf } from '../../../machinery/api/label-selector.ts';
import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { spendOnTree } from '../../../machinery/meta/tree-size.ts';
import { StatusError } from '../../../machinery/status/status.ts';
import { spend } from '../../../util/work-meter.ts';
import { servedApis } from '../../config/served-apis.ts';
import type { Attributes, RequestContext } from '../../context/context.ts';
import { convertCustom } from '../../resources/conversion-webhook.ts';
import { pruneToVersion, settleStored } from '../../resources/custom.ts';
import { servedObject } from '../../resources/stored-object.ts';
import { lookUp, lookUpEach } from '../lookup.ts';
import { admissionWork, INVOCATION_STEPS } from './work.ts';

/** Params of policies (k8s.io/apiserver, pkg/admission/plugin/policy/generic). */

/** A policy or binding that cannot be applied as it is; its failurePolicy decides. */
export class ConfigurationError {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

const rowOfKind = (rows: ReadonlyMap<string, Resource> | undefined, kind: string) =>
  [...(rows?.values() ?? [])].find((row) => row.kind === kind);

/** The row of a paramKind; a kind that is not served is a fault of the policy. */
export function paramRow(ctx: RequestContext, paramKind: JsonObject): Resource {
  const [groupVersion, kind] = [text(paramKind.apiVersion), text(paramKind.kind)];
  const row =
    rowOfKind(servedApis(ctx.config).get(groupVersion), kind) ??
    rowOfKind(ctx.policy.bundle.resources.get(groupVersion), kind);
  if (row !== undefined) return row;
  const [group, version] = groupVersion.includes('/') ? groupVersion.split('/') : ['', groupVersion];
  const shown = `${group}/${version}, Kind=${kind}`;
  throw new ConfigurationError(`failed to find resource referenced by paramKind: '${shown}'`);
}

function namespaceFor(row: Resource, ref: JsonObject, { namespace }: Attributes): string {
  const own = text(ref.namespace);
  if (!row.namespaced) {
    if (own === '') return '';
    throw new ConfigurationError('paramRef.namespace must not be provided for a cluster-scoped `paramKind`');
  }
  if (own !== '' || namespace !== '') return own || namespace;
  const why = 'cannot use namespaced paramRef in policy binding that matches cluster-scoped resources';
  throw new ConfigurationError(why);
}

/** A stored param as a client reads it, except for the conversion by a webhook. */
function withDefaults(row: Resource, stored: KubeObject): KubeObject {
  if (row.custom?.conversion === undefined) return servedObject(row, stored, false);
  settleStored(row, stored);
  return stored;
}

/** Converts all params of a binding with at most one call of their definition's webhook. */
async function converted(ctx: RequestContext, row: Resource, params: KubeObject[]): Promise<KubeObject[]> {
  if (row.custom?.conversion === undefined) return params;
  try {
    return (await convertCustom(ctx, row, params, row.groupVersion)).map((param) => pruneToVersion(row, param));
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    // Upstream's informer cannot list them. The webhook's error may show params, which the user need not have access to.
    const kind = `&ParamKind{APIVersion:${row.groupVersion},Kind:${row.kind},}`;
    throw new ConfigurationError(`paramKind kind \`${kind}\` not yet synced to use for admission`);
  }
}

/**
 * The params of a binding; one that is `undefined` where the policy takes none, or the binding gives none. None at all
 * where there are none and that is allowed. Throws a {@link ConfigurationError}.
 */
export async function paramsOf(
  attributes: Attributes,
  row: Resource | undefined,
  paramRef: JsonValue | undefined,
): Promise<(KubeObject | undefined)[]> {
  if (row === undefined || !isObject(paramRef)) return [undefined];
  const { ctx } = attributes;
  const namespace = namespaceFor(row, paramRef, attributes);
  const name = text(paramRef.name);
  const found: KubeObject[] = [];
  // Every param stays in memory until all policies have run, and every binding reads its own.
  const take = (stored: KubeObject | undefined): void => {
    const object = stored && withDefaults(row, stored);
    const count = (): void => {
      spend(INVOCATION_STEPS);
      spendOnTree(object, 200, 3);
    };
    admissionWork(attributes, count, (why) => {
      throw new ConfigurationError(why);
    });
    if (object !== undefined) found.push(object);
  };
  if (name === '') {
    const labels = requirementsOf(mapOf(paramRef.selector));
    if (labels === undefined) throw new ConfigurationError('the selector of paramRef is not valid');
    take(undefined);
    for await (const object of lookUpEach(ctx, row, namespace, { labels, fields: [] })) take(object);
  } else take(await lookUp(ctx, row, namespace, name));
  if (found.length === 0 && paramRef.parameterNotFoundAction === 'Deny') {
    throw new ConfigurationError('no params found for policy binding with `Deny` parameterNotFoundAction');
  }
  return (await converted(ctx, row, found)).map((object) => ({
    ...object,
    apiVersion: row.groupVersion,
    kind: row.kind,
  }));
}
