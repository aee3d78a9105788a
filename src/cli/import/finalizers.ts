/** Finds the finalizers that nothing in the copy will remove. */

import {
  PV_PROTECTION,
  PVC_PROTECTION,
  RESOURCE_CLAIM_PROTECTION,
  SERVICE_CIDR_PROTECTION,
  VAC_PROTECTION,
} from '../../apiserver/resources/controlled.ts';
import { JOB_TRACKING } from '../../apiserver/resources/workload-triggers/batch.ts';
import { balancerFinalizers } from '../../apiserver/resources/workload-triggers/load-balancers.ts';
import { at, texts } from '../../machinery/api/fields.ts';
import { CLEANUP_FINALIZER } from '../../machinery/extensions/establish.ts';
import { builtinAt, type Entry } from '../../management/snapshots/entries.ts';
import { labelOf, type Notes } from './notes.ts';

const BUILT_IN: ReadonlySet<string> = new Set([
  'orphan',
  'foregroundDeletion',
  JOB_TRACKING,
  CLEANUP_FINALIZER,
  PVC_PROTECTION,
  PV_PROTECTION,
  VAC_PROTECTION,
  SERVICE_CIDR_PROTECTION,
  RESOURCE_CLAIM_PROTECTION,
]);
/** Some controllers make a name for each object. */
const MAX_NAMES = 50;

function foreignFinalizers({ key, object }: Entry): string[] {
  const kind = builtinAt(key)?.kind;
  const released = new Set(kind === 'Service' || kind === 'Ingress' ? balancerFinalizers(object) : []);
  const ofNamespace =
    kind === 'Namespace' ? texts(at(object, 'spec', 'finalizers')).filter((name) => name !== 'kubernetes') : [];
  return [
    ...(object.metadata.finalizers ?? []).filter((name) => !BUILT_IN.has(name) && !released.has(name)),
    ...ofNamespace,
  ];
}

/** Returns a function to call with each copied object. */
export function finalizerNoter(notes: Notes): (entry: Entry) => void {
  const named = new Set<string>();
  return (entry) => {
    for (const name of foreignFinalizers(entry)) {
      if (named.size < MAX_NAMES) named.add(name);
      const what = named.has(name) ? `the finalizer ${name}` : 'further finalizers';
      notes.add(`No controller runs for ${what}, so deletions wait until you remove it`, labelOf(entry.object));
    }
  };
}
