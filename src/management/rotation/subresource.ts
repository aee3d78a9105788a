/** `clusters/NAME/rotate`. Both phases are idempotent, so repeating a request completes an interrupted one. */

import * as v from 'valibot';
import { readJson, respondJson } from '../../apiserver/context/json-body.ts';
import { CLUSTER_RESOURCE } from '../../apiserver/tenants/cluster-resource.ts';
import { KEY_KINDS, type KeyKind, type RotationResult } from '../../apiserver/tenants/credentials.ts';
import { shardsOf } from '../../apiserver/tenants/settings-source.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { conflict, serviceUnavailable } from '../../machinery/status/status.ts';
import { publishAuthentication } from '../authentication-config-map.ts';
import { requireNoOperation } from '../lifecycle/runs/unfinished.ts';
import type { Subresource } from '../operations.ts';
import { betweenOperations } from '../run.ts';
import { withoutAbandoned } from '../shards/availability.ts';
import { type Keys, rotations } from './keys.ts';

const requestSchema = v.strictObject({
  phase: v.picklist(['begin', 'finish']),
  keys: v.optional(v.pipe(v.array(v.picklist(KEY_KINDS)), v.nonEmpty('must not be empty')), [...KEY_KINDS]),
});
type RotationRequest = v.InferOutput<typeof requestSchema>;

const HOW_TO_ROTATE: Record<KeyKind, string> = {
  ca: 'put the new CA in clusterSigning and both CAs in clientCA, and later remove the old one',
  'service-account':
    'give a new --service-account-signing-key-file and the old key as --service-account-key-file, or put a new key first in serviceAccountKeys, and later remove the old one',
};

export const rotate: Subresource = {
  GET: async ({ tenant }) => respondJson({ rotating: inProgress((await tenant.settings())?.keys) }),
  async POST(call) {
    const { request, tenant } = call;
    const wanted = await readJson(request, requestSchema);
    const stored = await tenant.settings();
    const supplied = wanted.keys.filter((kind) => tenant.source.suppliesKey(kind, stored));
    if (supplied.length > 0) throw notGenerated(tenant, supplied);
    await requireNoOperation(call);
    const writer = await withoutAbandoned(call, shardsOf(tenant.source, stored));
    const result = await betweenOperations(writer, (fenced) => applyPhase(fenced, wanted, stored?.keys));
    // A cluster that is suspended publishes its CAs when it serves again.
    if (wanted.keys.includes('ca') && stored?.state === undefined)
      await publishAuthentication(tenant).catch(askToRepeat);
    return respondJson(result);
  },
};

const inProgress = (keys: Keys | undefined): KeyKind[] =>
  KEY_KINDS.filter((kind) => keys !== undefined && rotations[kind].inProgress(keys));

function notGenerated({ ref, source }: Tenant, kinds: KeyKind[]): Error {
  const steps = [...kinds.map((kind) => `For ${kind}, ${HOW_TO_ROTATE[kind]}.`), source.keysHint ?? []]
    .flat()
    .join(' ');
  return conflict(
    CLUSTER_RESOURCE,
    ref.name,
    `its keys come from ${source.description}, so rotate them there. ${steps}`,
  );
}

async function applyPhase(
  tenant: Tenant,
  { phase, keys: kinds }: RotationRequest,
  known?: Keys,
): Promise<RotationResult> {
  const due = (keys: Keys | undefined): KeyKind[] =>
    KEY_KINDS.filter((kind) => kinds.includes(kind) && inProgress(keys).includes(kind) === (phase === 'finish'));
  let changed = due(known);
  if (changed.length === 0) return { changed, rotating: inProgress(known) };
  const updated = await tenant.updateSettings(async (stored) => {
    let { keys } = stored;
    changed = due(keys);
    for (const kind of changed) keys = await rotations[kind][phase](keys);
    return { ...stored, keys };
  });
  return { changed, rotating: inProgress(updated.keys) };
}

function askToRepeat({ message }: Error): never {
  throw serviceUnavailable(`The keys were changed but not published, so repeat this step: ${message}`);
}
