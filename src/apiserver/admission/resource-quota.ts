import { mapOf } from '../../machinery/api/fields.ts';
import { SERVER_USER } from '../../machinery/api/identity.ts';
import { deepCopy, type KubeObject } from '../../machinery/api/object.ts';
import type { ResourceList } from '../../machinery/api/resource-lists.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { plainError } from '../../machinery/status/status.ts';
import type { Condition, Operation, StoredRecord } from '../../protocol/storage/keyspace.ts';
import type { Settings } from '../config/admission/configuration.ts';
import type { Attributes, Charge, Plugin } from '../context/context.ts';
import { keyOf } from '../resources/keys.ts';
import { managed } from '../resources/managers.ts';
import { attributesOf, putOf, type Scope } from '../resources/scope.ts';
import { admit, refusal, validate } from './chain.ts';
import { builtinRow } from './lookup.ts';
import { type Assessment, assess, type Limited } from './quota/charge.ts';
import { claimEvaluator } from './quota/claim-admission.ts';
import type { Evaluator } from './quota/evaluator.ts';
import { evaluatorOf } from './quota/evaluators.ts';
import { resourceClaims } from './quota/resource-claims.ts';

const quotas = builtinRow('v1', 'resourcequotas');
const none: readonly string[] = [];

/** What the policy is asked for to know a namespace's quotas. */
const partOf = (namespace: string) => `quotas of ${namespace}`;

/** Keys of the quotas of a namespace; where there are none, that costs no read. */
function keysOf({ ctx, namespace }: Attributes): string[] {
  const same = (a: readonly string[], b: readonly string[]) => a.join('/') === b.join('/');
  const names = ctx.policy.follow(partOf(namespace), (bundle) => bundle.quotas.get(namespace) ?? none, same);
  return names.map((name) => keyOf(quotas, namespace, name));
}

type Records = (StoredRecord | undefined)[];

/** The quotas as the leader has them; `inTurn`: once the writes before this one, which go for the same, are through. */
async function read({ ctx }: Attributes, keys: string[], inTurn: boolean): Promise<Records> {
  if (keys.length === 0) return [];
  if (!inTurn) return (await ctx.keyspace.get(keys, { type: 'leader' })).records;
  const [first] = (await ctx.keyspace.get(keys.slice(0, 1), { type: 'lock' })).records;
  const rest = keys.slice(1);
  return [first, ...(rest.length === 0 ? [] : (await ctx.keyspace.get(rest, { type: 'leader' })).records)];
}

const sameRecords = (a: Records, b: Records): boolean => a.every((r, i) => r?.modRevision === b[i]?.modRevision);

const present = (records: Records): StoredRecord[] => records.filter((record) => record !== undefined);

interface Decided {
  records: Records;
  charges: Extract<Assessment, { charges: unknown }>['charges'];
}

/** Decides on the quotas as the leader has them, and refuses only on what a quorum has confirmed. */
async function decide(
  attributes: Attributes,
  evaluator: Evaluator,
  keys: string[],
  inTurn: boolean,
  limited: readonly Limited[],
): Promise<Decided> {
  const { ctx, resource, operation, subresource, old } = attributes;
  const write = { resource, operation, subresource, object: attributes.object!, old };
  const judge = async (records: Records): Promise<Assessment> => {
    // What a claim's charge depends on is read after the quotas, so that their revisions cover it.
    const resolved = evaluator === resourceClaims ? await claimEvaluator(attributes) : evaluator;
    const stored = present(records).map(decodeStored);
    return assess({ evaluator: resolved, quotas: stored, write, now: ctx.now(), gates: ctx.config }, limited);
  };
  const records = await read(attributes, keys, inTurn);
  const first = await judge(records);
  if ('charges' in first) return { records, charges: first.charges };
  const confirmed = keys.length === 0 ? [] : (await ctx.keyspace.get(keys, { type: 'linearizable' })).records;
  const second = sameRecords(records, confirmed) ? first : await judge(confirmed);
  if ('charges' in second) return { records: confirmed, charges: second.charges };
  if (second.isFault) throw plainError(second.refusal);
  throw refusal(attributes, second.refusal);
}

/** The quota's record with that usage. Upstream writes it by a request of its own, which admission can reject. */
async function putUsage(
  { ctx, namespace, dryRun }: Attributes,
  quota: KubeObject,
  key: string,
  used: ResourceList,
): Promise<Operation> {
  const name = quota.metadata.name ?? '';
  const scope: Scope = { ctx, resource: quotas, subresource: 'status', namespace, name, options: { dryRun: false } };
  const next = deepCopy(quota);
  next.status = { ...mapOf(quota.status), used };
  if (!dryRun) {
    const asServer: Scope = { ...scope, ctx: { ...ctx, user: SERVER_USER, warnings: [] } };
    const update = attributesOf(asServer, 'UPDATE', deepCopy(next), quota);
    await admit(ctx.plugins, update);
    await validate(ctx.plugins, update);
  }
  return putOf(scope, key, managed(scope, { fieldManager: 'kube-apiserver' }, quota, next), quota);
}

async function charge(
  attributes: Attributes,
  inTurn: boolean,
  limited: readonly Limited[],
): Promise<Charge | undefined> {
  const { namespace, resource, operation, subresource, object, old } = attributes;
  if (namespace === '' || object === undefined || (resource.group === '' && resource.resource === 'namespaces')) {
    return undefined;
  }
  const evaluator = evaluatorOf(resource);
  if (evaluator === undefined || !evaluator.handles({ operation, subresource, object, old })) return undefined;
  const keys = keysOf(attributes);
  if (keys.length === 0 && limited.length === 0) return undefined;
  const { records, charges } = await decide(attributes, evaluator, keys, inTurn, limited);
  const conditions: Condition[] = [];
  const operations: Operation[] = [];
  for (const { quota, used } of charges) {
    const key = keyOf(quotas, namespace, quota.metadata.name ?? '');
    const record = records.find((candidate) => candidate?.key === key)!;
    conditions.push({ type: 'revision', key, revision: record.modRevision });
    operations.push(await putUsage(attributes, decodeStored(record), key, used));
  }
  return { conditions, operations };
}

/**
 * Keeps a namespace's objects within its quotas. What a write costs commits with it, on condition that no one else was
 * charged meanwhile, so the last unit of a quota goes to one write only. Only limits in a quota's status are in force.
 */
export const resourceQuota = ({ ResourceQuota: { limitedResources } }: Settings): Plugin => ({
  name: 'ResourceQuota',
  operations: ['CREATE', 'UPDATE'],
  followed: ({ namespace }) => partOf(namespace),
  charge: (attributes, inTurn) => charge(attributes, inTurn, limitedResources),
});
