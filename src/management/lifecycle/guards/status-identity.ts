import type { Plugin } from '../../../apiserver/context/context.ts';
import { CLUSTER_RESOURCE, TENANCY_GROUP } from '../../../apiserver/tenants/cluster-resource.ts';
import { conflict } from '../../../machinery/status/status.ts';

/**
 * Keeps a late report from reaching a later Cluster of the same name. A patch of a custom resource's status otherwise ignores
 * the uid that it names.
 */
export const statusIdentity: Plugin = {
  name: 'ClusterStatusIdentity',
  resources: [`${TENANCY_GROUP}/clusters/status`],
  operations: ['UPDATE'],
  admit({ object, old, name }) {
    const uid = object?.metadata.uid;
    if (uid && uid !== old?.metadata.uid)
      throw conflict(CLUSTER_RESOURCE, name, 'the status is of another cluster with this name: its uid differs');
  },
};
