/**
 * Limits the rights that a container node has for its add-ons. RBAC cannot: a volume of the node's own design could name
 * any Secret, which the Node authorizer would then let it read.
 */
import { mapOf, text } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import { hasOnlyHostAddresses, isServedByNodes, LOCAL_PROVISIONER } from '../../../machinery/meta/container-nodes.ts';
import {
  awaitsNode,
  isProvisionedOn,
  isReclaimable,
  unsupported,
  volumeFor,
} from '../../../machinery/meta/local-volumes.ts';
import { alreadyExists } from '../../../machinery/status/status.ts';
import type { Attributes } from '../../context/context.ts';
import { refusal, subjectOf } from '../chain.ts';
import { builtinRow, isKeyName, lookUp } from '../lookup.ts';

const claims = builtinRow('v1', 'persistentvolumeclaims');
const volumes = builtinRow('v1', 'persistentvolumes');
const classes = builtinRow('storage.k8s.io/v1', 'storageclasses');

/** What the server sets in any new object. */
const SERVER_METADATA: readonly string[] = ['uid', 'creationTimestamp', 'managedFields'];

/** For a claim that names its class only in the beta annotation. The provisioner then leaves the policy at its default. */
const UNNAMED_CLASS: JsonObject = { provisioner: LOCAL_PROVISIONER, reclaimPolicy: 'Retain' };

function differingFields(prefix: string, sent: JsonObject, expected: JsonObject): string[] {
  const fields = Object.keys({ ...sent, ...expected });
  return fields.filter((field) => !deepEqual(sent[field], expected[field])).map((field) => `${prefix}.${field}`);
}

/** The volume that the provisioner would create for the claim that `volume` names, with the server's defaults. */
async function expectedVolume({ ctx }: Attributes, volume: KubeObject, node: string): Promise<KubeObject | undefined> {
  const { namespace, name } = mapOf(mapOf(volume.spec).claimRef);
  const claim = isKeyName(text(namespace)) ? await lookUp(ctx, claims, text(namespace), text(name)) : undefined;
  if (claim === undefined || !awaitsNode(claim, node) || unsupported(claim) !== undefined) return undefined;
  const className = text(mapOf(claim.spec).storageClassName);
  const storageClass = className === '' ? UNNAMED_CLASS : await lookUp(ctx, classes, '', className);
  if (storageClass?.provisioner !== LOCAL_PROVISIONER) return undefined;
  const { metadata, spec } = volumeFor(claim, node, storageClass.reclaimPolicy);
  return { metadata, spec: { ...mapOf(spec), volumeMode: 'Filesystem' } };
}

async function restrictCreate(attributes: Attributes, volume: KubeObject, node: string): Promise<void> {
  const own = JSON.stringify(node);
  const expected = await expectedVolume(attributes, volume, node);
  if (expected === undefined) {
    // The provisioner may repeat its request after the claim was bound, and expects 409 then.
    const { name = '' } = volume.metadata;
    if ((await lookUp(attributes.ctx, volumes, '', name)) !== undefined)
      throw alreadyExists(subjectOf(attributes), name);
    throw refusal(attributes, `node ${own} can only create a volume for a claim that waits for its provisioner`);
  }
  const metadata = Object.entries(volume.metadata).filter(([field]) => !SERVER_METADATA.includes(field));
  const fields = [
    ...differingFields('metadata', Object.fromEntries(metadata), expected.metadata),
    ...differingFields('spec', mapOf(volume.spec), mapOf(expected.spec)),
  ];
  if (fields.length > 0)
    throw refusal(attributes, `node ${own} can only create its provisioner's volume, which has another ${fields[0]}`);
}

async function restrictVolume(attributes: Attributes, node: string): Promise<void> {
  const { operation, object, old, reinvocation } = attributes;
  // The second round sees what other plugins and webhooks have added.
  if (operation === 'CREATE') return reinvocation?.isSecond ? undefined : restrictCreate(attributes, object!, node);
  if (operation === 'DELETE' && old !== undefined && isProvisionedOn(old, node) && isReclaimable(old)) return;
  const why = 'cannot change volumes, and can only delete its own released ones whose reclaim policy is Delete';
  throw refusal(attributes, `node ${JSON.stringify(node)} ${why}`);
}

/** With another address, a node could take the traffic that pods send to it. */
function restrictService(attributes: Attributes, node: string): void {
  const { object, old, subresource } = attributes;
  if (subresource !== 'status') return;
  const rest = ({ metadata, status }: KubeObject): JsonObject => ({
    metadata: { ...metadata, managedFields: undefined },
    conditions: mapOf(status).conditions,
  });
  if (isServedByNodes(old!) && hasOnlyHostAddresses(object!) && deepEqual(rest(object!), rest(old!))) return;
  const why = 'can only give loopback addresses, to LoadBalancer Services that have no other controller';
  throw refusal(attributes, `node ${JSON.stringify(node)} ${why}`);
}

export async function restrictContainerNode(attributes: Attributes, node: string): Promise<void> {
  const { group, resource } = attributes.resource;
  if (group === '' && resource === 'persistentvolumes') return restrictVolume(attributes, node);
  if (group === '' && resource === 'services') return restrictService(attributes, node);
  if (group === 'certificates.k8s.io' && resource === 'certificatesigningrequests')
    throw refusal(attributes, 'a container node gets no certificate, because that would outlast its revocation');
}
