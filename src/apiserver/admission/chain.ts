import { deepEqual, type ManagedFieldsEntry } from '../../machinery/api/object.ts';
import { managedFieldsProblem } from '../../machinery/apply/managed-fields.ts';
import { forbidden, type StatusCause, type StatusError } from '../../machinery/status/status.ts';
import type { Attributes, Charge, Plugin } from '../context/context.ts';
import type { Half } from '../metrics/admission-metrics.ts';
import { PolicyChangedError } from '../policy/guard.ts';

/** What plugins call the resource or subresource that a request is for. */
function endpointOf({ resource, subresource }: Attributes): string {
  const own = `${resource.group}/${resource.resource}`;
  return subresource === '' ? own : `${own}/${subresource}`;
}

/** Whether a plugin looks at an endpoint; the operation is asked apart. */
const looksAt = ({ resources }: Plugin, endpoint: string): boolean =>
  resources === undefined || resources.includes(endpoint);

const secondsSince = (started: number) => (Date.now() - started) / 1000;

/** Runs one half of the plugins in order; the first refusal ends it. */
async function run(plugins: readonly Plugin[], attributes: Attributes, half: Half): Promise<void> {
  const { operation, ctx } = attributes;
  const endpoint = endpointOf(attributes);
  const passes = ctx.admissionMetrics.passes(half, operation);
  let since = Date.now();
  for (const plugin of plugins) {
    const { name } = plugin;
    if (plugin[half] === undefined || !plugin.operations.includes(operation)) continue;
    const started = since;
    try {
      const work = looksAt(plugin, endpoint) ? plugin[half](attributes) : undefined;
      if (work !== undefined) {
        await work;
        since = Date.now();
      }
    } catch (error) {
      ctx.admissionMetrics.refused(name, half, operation, secondsSince(started));
      throw error;
    }
    passes.count(name, (since - started) / 1000);
  }
}

/** Does a half of admission and counts it in the metrics. */
async function observed({ ctx, operation }: Attributes, half: Half, act: () => Promise<void>): Promise<void> {
  const started = Date.now();
  let rejected = true;
  try {
    await act();
    rejected = false;
  } finally {
    ctx.admissionMetrics.step(half, operation, rejected, secondsSince(started));
  }
}

/** Stored managedFields are trusted, so those that a webhook or policy has broken must not reach storage. */
function resetInvalidManagedFields({ object, ctx }: Attributes, before: ManagedFieldsEntry[] | undefined): void {
  const after = object?.metadata.managedFields;
  if (object === undefined || after === undefined || deepEqual(after, before)) return;
  const problem = managedFieldsProblem(after);
  if (problem === undefined) return;
  if (before === undefined) delete object.metadata.managedFields;
  else object.metadata.managedFields = before;
  ctx.warnings.push(
    '.metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating ' +
      `admission controller; please fix your requests: ${problem}`,
  );
}

/** Runs the mutating halves in order, and once more where one of them wants that; the first refusal ends it. */
export const admit = (plugins: readonly Plugin[], attributes: Attributes): Promise<void> =>
  observed(attributes, 'admit', async () => {
    const managedFields = attributes.object?.metadata.managedFields;
    await run(plugins, attributes, 'admit');
    if (attributes.reinvocation?.begins()) await run(plugins, attributes, 'admit');
    resetInvalidManagedFields(attributes, managedFields);
  });

/** Runs the validating halves in order; the first refusal ends it. */
export const validate = (plugins: readonly Plugin[], attributes: Attributes): Promise<void> =>
  observed(attributes, 'validate', () => run(plugins, attributes, 'validate'));

/** What a plugin asks for a write, counted as its validating half, which it is upstream. */
async function costBy(plugin: Plugin, attributes: Attributes, contended: boolean): Promise<Charge | undefined> {
  const { ctx, operation } = attributes;
  const started = Date.now();
  try {
    const cost = looksAt(plugin, endpointOf(attributes)) ? await plugin.charge?.(attributes, contended) : undefined;
    if (!contended) ctx.admissionMetrics.passes('validate', operation).count(plugin.name, secondsSince(started));
    return cost;
  } catch (error) {
    ctx.admissionMetrics.refused(plugin.name, 'validate', operation, secondsSince(started));
    ctx.admissionMetrics.step('validate', operation, true, secondsSince(started));
    throw error;
  }
}

/**
 * Asks what a write costs and does it with that; the first refusal ends it. Undefined where the policy that the cost
 * goes by changed meanwhile: ask again.
 */
export async function charge<T>(
  plugins: readonly Plugin[],
  attributes: Attributes,
  contended: boolean,
  act: (charges: Charge[]) => Promise<T>,
): Promise<T | undefined> {
  const asked = plugins.filter((plugin) => plugin.charge && plugin.operations.includes(attributes.operation));
  try {
    const charges: Charge[] = [];
    for (const plugin of asked) {
      const cost = await costBy(plugin, attributes, contended);
      if (cost !== undefined) charges.push(cost);
    }
    return await act(charges);
  } catch (error) {
    const own = error instanceof PolicyChangedError && asked.some((p) => p.followed?.(attributes) === error.part);
    if (!own) throw error;
    return undefined;
  }
}

/** The subject of a refusal. */
export const subjectOf = ({ resource }: Attributes) => ({ group: resource.group, name: resource.resource });

/** 403 of a plugin. An object whose name is still to be generated is called by the beginning of it. */
export function refusal(attributes: Attributes, why: string, causes?: StatusCause[]): StatusError {
  const { metadata } = attributes.object ?? {};
  const name = attributes.name || metadata?.name || metadata?.generateName || 'Unknown';
  return forbidden(subjectOf(attributes), name, why, causes);
}
