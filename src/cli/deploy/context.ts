/** `gunwale deploy --add-context`. */

import { contextNameOf } from '../../local/flags/context.ts';
import { addContext, checkContext, type NewContext } from '../../local/kubeconfig/contexts.ts';
import { UsageError } from '../../local/usage.ts';
import { clusterUrl } from '../shared/target.ts';
import type { DeployFlags } from './flags.ts';
import type { Inputs, Plan } from './plan.ts';
import { currentAddress } from './stored-settings.ts';

function contextOf(flags: DeployFlags, url: string): NewContext | undefined {
  const name = contextNameOf(flags, 'default');
  return name === undefined ? undefined : { name, mark: { cluster: 'default', url: clusterUrl(url, 'default') } };
}

/** Before the upload. Throws UsageError. */
export function checkDeployContext(inputs: Inputs, plan: Plan): void {
  const context = contextOf(inputs.flags, plan.url ?? inputs.record.url ?? currentAddress(inputs) ?? '');
  if (context === undefined) return;
  if (plan.cluster === undefined)
    throw new UsageError('--add-context does not apply to a Worker with GUNWALE_CONFIG, whose kubeconfig is your own.');
  checkContext(context);
}

/** Returns whether it is the current context now. */
export async function addDeployContext(flags: DeployFlags, url: string, kubeconfig: string): Promise<boolean> {
  const context = contextOf(flags, url);
  return context !== undefined && addContext(context, kubeconfig);
}
