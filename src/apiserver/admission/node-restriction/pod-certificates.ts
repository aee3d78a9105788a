import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { plainError, quote } from '../../../machinery/status/status.ts';
import { replaceMany } from '../../../util/text-builder.ts';
import type { Attributes } from '../../context/context.ts';
import { refusal } from '../chain.ts';
import { builtinRow, lookUp } from '../lookup.ts';
import { requireAny } from '../permission.ts';

const nodes = builtinRow('v1', 'nodes');
const pods = builtinRow('v1', 'pods');
const accounts = builtinRow('v1', 'serviceaccounts');

const MIRROR = 'kubernetes.io/config.mirror';
const NAMED = 'named in the PodCertificateRequest';

const specText = ({ object }: Attributes, key: string): string => text(at(object?.spec, key));
const podOf = (attributes: Attributes): string => quote(`${attributes.namespace}/${specText(attributes, 'podName')}`);

/** A missing object and a wrong uid are 500, which a kubelet retries: upstream's caches may be behind. */
async function retrieve(attributes: Attributes, row: Resource, what: string, name: string): Promise<KubeObject> {
  const namespace = row.namespaced ? attributes.namespace : '';
  const found = await lookUp(attributes.ctx, row, namespace, name);
  if (found !== undefined) return found;
  const shown = quote(row.namespaced ? `${namespace}/${name}` : name);
  throw plainError(`while retrieving ${what} ${shown} ${NAMED}: ${row.kind.toLowerCase()} ${quote(name)} not found`);
}

function requireUid(
  attributes: Attributes,
  key: string,
  found: KubeObject,
  why: (sent: string, own: string) => string,
) {
  const [sent, own] = [specText(attributes, key), found.metadata.uid ?? ''];
  if (sent !== own)
    throw plainError(`PodCertificateRequest for pod ${podOf(attributes)} ${why(quote(sent), quote(own))}`);
}

async function requirePod(attributes: Attributes, node: string): Promise<KubeObject> {
  const pod = await retrieve(attributes, pods, 'pod', specText(attributes, 'podName'));
  requireUid(
    attributes,
    'podUID',
    pod,
    (sent, own) => `contains pod UID (${sent}) which differs from running pod ${own}`,
  );
  if (at(pod.spec, 'nodeName') !== node)
    throw refusal(attributes, `pod ${podOf(attributes)} is not running on node ${quote(node)} ${NAMED}`);
  if (pod.metadata.annotations?.[MIRROR] !== undefined)
    throw refusal(attributes, `pod ${podOf(attributes)} is a mirror pod`);
  return pod;
}

async function requireAccount(attributes: Attributes, pod: KubeObject): Promise<void> {
  const [name, running] = [specText(attributes, 'serviceAccountName'), text(at(pod.spec, 'serviceAccountName'))];
  if (name !== running) {
    const why = `contains serviceAccountName (${quote(name)}) that differs from running pod (${quote(running)})`;
    throw refusal(attributes, `PodCertificateRequest for pod ${podOf(attributes)} ${why}`);
  }
  requireUid(
    attributes,
    'serviceAccountUID',
    await retrieve(attributes, accounts, 'service account', name),
    (sent, own) => `names service account UID ${sent}, which differs from the running service account (${own})`,
  );
}

/** The pod mounts a certificate of the signer, or the node is authorized to ask for one. */
async function requireSignerInUse(attributes: Attributes, pod: KubeObject): Promise<void> {
  const signer = specText(attributes, 'signerName');
  const sources = objects(mapOf(pod.spec).volumes).flatMap((volume) => objects(at(volume, 'projected', 'sources')));
  if (sources.some((source) => at(source, 'podCertificate', 'signerName') === signer)) return;
  const wanted = {
    verb: 'request-serviceaccounts-podcertificate-signer',
    group: attributes.resource.group,
    version: attributes.resource.version,
    resource: replaceMany(signer, '/', ':'),
    namespace: attributes.namespace,
    name: specText(attributes, 'serviceAccountName'),
  };
  await requireAny(attributes.ctx, [wanted], () =>
    refusal(
      attributes,
      `pod ${podOf(attributes)} does not mount a podCertificate projected volume for signer ${quote(signer)}`,
    ),
  );
}

/** A node requests certificates only for its own pods, as they are now. */
export async function restrictPodCertificate(attributes: Attributes, node: string): Promise<void> {
  const { operation } = attributes;
  if (operation !== 'CREATE') throw refusal(attributes, `unexpected operation ${operation}`);
  const named = specText(attributes, 'nodeName');
  if (named !== node) {
    const why = `PodCertificateRequest.Spec.NodeName=${quote(named)}, which is not the requesting node ${quote(node)}`;
    throw refusal(attributes, why);
  }
  requireUid(
    attributes,
    'nodeUID',
    await retrieve(attributes, nodes, 'node', node),
    (sent, own) => `names node UID ${sent}, inconsistent with the running node (${own})`,
  );
  const pod = await requirePod(attributes, node);
  await requireAccount(attributes, pod);
  await requireSignerInUse(attributes, pod);
}
