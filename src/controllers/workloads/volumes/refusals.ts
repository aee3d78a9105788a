/** Why a real provisioner would leave a claim without a volume. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import type { Problem } from '../../../apiserver/resources/pod-warnings.ts';
import { at, mapOf, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { compareQuantities } from '../../../machinery/api/quantity.ts';
import { quote } from '../../../machinery/status/status.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { differInMode, requestOf } from './matching.ts';
import { claims } from './store.ts';

export const attributesClasses = builtinRow('storage.k8s.io/v1', 'volumeattributesclasses');
const SNAPSHOT_GROUP = 'snapshot.storage.k8s.io';

const failed = (message: string): Problem => ({ reason: 'ProvisioningFailed', message });

async function cloneFault(cluster: ControllerClient, claim: KubeObject, name: string): Promise<string | undefined> {
  const source = await cluster.get(claims, claim.metadata.namespace!, name);
  if (source === undefined) return `persistentvolumeclaims ${quote(name)} not found`;
  if (phaseOf(source) !== 'Bound') return `the source claim ${quote(name)} is not bound`;
  if (differInMode(source, claim)) return `the source claim ${quote(name)} has another volumeMode`;
  return compareQuantities(requestOf(claim), requestOf(source)) < 0
    ? `the claim requests ${requestOf(claim)}, less than the ${requestOf(source)} of its source ${quote(name)}`
    : undefined;
}

/** No controller makes a snapshot ready here, so it only has to exist. */
async function snapshotFault(cluster: ControllerClient, claim: KubeObject, name: string): Promise<string | undefined> {
  const served = await cluster.connection.customResources();
  const row = served.find(({ group, kind }) => group === SNAPSHOT_GROUP && kind === 'VolumeSnapshot');
  const snapshot = row && (await cluster.get(row, claim.metadata.namespace!, name));
  return snapshot ? undefined : `volumesnapshots.${SNAPSHOT_GROUP} ${quote(name)} not found`;
}

async function sourceRefusal(cluster: ControllerClient, claim: KubeObject): Promise<Problem | undefined> {
  const { apiGroup, kind, name, namespace } = mapOf(
    at(claim, 'spec', 'dataSourceRef') ?? at(claim, 'spec', 'dataSource'),
  );
  if (kind === undefined) return undefined;
  const isClone = text(apiGroup) === '' && kind === claims.kind;
  if (!isClone && (apiGroup !== SNAPSHOT_GROUP || kind !== 'VolumeSnapshot'))
    return {
      reason: 'AwaitingPopulator',
      message: `a provisioner leaves a claim whose data source is a ${text(kind).slice(0, 63)} to an external populator`,
    };
  // The claim's owner may have no right to learn what is there.
  if ((text(namespace) || claim.metadata.namespace) !== claim.metadata.namespace) return undefined;
  const fault = await (isClone ? cloneFault : snapshotFault)(cluster, claim, text(name).slice(0, 254));
  return fault === undefined ? undefined : failed(`error getting handle for DataSource Type ${kind}: ${fault}`);
}

export async function refusalOf(cluster: ControllerClient, claim: KubeObject): Promise<Problem | undefined> {
  const ofSource = await sourceRefusal(cluster, claim);
  if (ofSource !== undefined) return ofSource;
  if (at(claim, 'spec', 'selector') !== undefined)
    return failed('claim Selector is not supported: a claim that has one, even {}, can only get an existing volume');
  const name = text(at(claim, 'spec', 'volumeAttributesClassName'));
  if (name === '' || (await cluster.get(attributesClasses, '', name)) !== undefined) return undefined;
  return failed(`volumeattributesclasses.storage.k8s.io ${quote(name)} not found`);
}
