/**
 * Keeps an object from being written between the check and the change of version. The fence is stored in the settings, so
 * it holds for the next write in every isolate. The check then only has to read what changed before it went up.
 */

import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import type { Plugin } from '../../apiserver/context/context.ts';
import type { VersionFence } from '../../apiserver/tenants/settings.ts';
import { toStorage } from '../../machinery/api/conversion.ts';
import { conflict } from '../../machinery/status/status.ts';

export function versionFence(from: ApiSettings, { to, until }: VersionFence): Plugin {
  const change = { from, to };
  return {
    name: 'KubernetesVersionChange',
    operations: ['CREATE', 'UPDATE'],
    async validate({ resource, object, name }) {
      const isStored = resource.custom === undefined && resource.storage !== undefined;
      if (!isStored || object?.kind !== resource.kind || Date.now() > until) return;
      const [{ objectBlocker }, { kubeletSkew }] = await Promise.all([import('./objects.ts'), import('./skew.ts')]);
      const skew = resource.kind === 'Node' ? kubeletSkew(change, object) : undefined;
      const blocker = skew?.blocks ? skew.message : objectBlocker(change, resource, toStorage(object, resource));
      if (blocker === undefined) return;
      const why = `the cluster is changing to Kubernetes ${to.kubernetesVersion}: ${blocker}`;
      throw conflict({ group: resource.group, name: resource.resource }, name, why);
    },
  };
}
