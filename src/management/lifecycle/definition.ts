/** The CustomResourceDefinition of `Cluster`. Rules that a schema cannot express are in `guards/validation.ts`. */

import { SECRET_FORMATS, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import { WORKLOADS_FAILING } from '../../apiserver/tenants/conditions.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { MAX_CONTAINER_NODES } from '../../machinery/meta/container-nodes.ts';
import { JURISDICTIONS, LOCATIONS } from '../../protocol/groups/placement.ts';

export const DEFINITION_NAME: string = `clusters.${TENANCY_GROUP}`;
/** Raise it with every change of this file, so that existing deployments install the change. */
export const DEFINITION_VERSION = 12;

type Field = (description: string, more?: JsonObject) => JsonObject;

const field =
  (type: string): Field =>
  (description, more) => ({ type, description, ...more });
export const string: Field = field('string');
const integer = field('integer');
export const array: Field = field('array');
const time = (description: string): JsonObject => string(description, { format: 'date-time' });
export const object = (description: string, properties: JsonObject, more: JsonObject = {}): JsonObject =>
  field('object')(description, { properties, ...more });

const placement = {
  replicas: integer("Number of Raft replicas. Defaults to the deployment's.", { enum: [1, 3, 5] }),
  locations: array(
    "Location hints, which the replicas take in turn. The leader prefers the first. Defaults to the deployment's.",
    { items: { type: 'string', enum: [...LOCATIONS] }, minItems: 1, maxItems: 5 },
  ),
  jurisdiction: string(
    "Restricts where the cluster's objects and keys are stored, and where its controllers run. " +
      'It does not cover the Workers that serve requests, their logs, usage counts or this Cluster object. ' +
      "Defaults to a clone's source's, or else the deployment's. Immutable.",
    {
      enum: [...JURISDICTIONS],
    },
  ),
};

export const limitProperties: JsonObject = {
  storage: string("Size of a replica's database, for example 1Gi."),
  requestsPerSecond: integer('Request rate in each Worker isolate.'),
  watches: integer('Open watches in each Worker isolate.'),
  policySize: string('Size of the compiled RBAC, CRD and admission policy, for example 8Mi.'),
  controllerWritesPerHour: integer('Writes of the built-in controllers, the scheduler and simulated nodes.'),
  simulatedNodes: integer('Caps settings.simulatedNodes.'),
  snapshotStorage: string('Size of all scheduled snapshots, for example 10Gi. The newest is always kept.'),
  snapshotsPerDay: integer(
    'Caps scheduled snapshots, and separately the downloads of each user without "escalate". It also caps their ' +
      'restores, moves, re-encryptions and version checks together, but never below 4.',
  ),
  auditBytesPerHour: string("Audit output to the operator's log in each Worker isolate, for example 64Mi."),
  ingressRequestsPerSecond: integer('Rate of requests to Ingresses in each Worker isolate.'),
};

const spec = object('The desired state. Every field is optional.', {
  version: string(
    'The Kubernetes release, for example "1.37". Defaults to a clone\'s source\'s, or else 1.36. It changes by one minor ' +
      'release at a time, after a check that a dry run also makes. An update that leaves it out keeps it.',
  ),
  ...placement,
  shards: array(
    'Resources that each get their own Raft group: events, leases or both. Can be changed while the cluster is suspended.',
    { items: { type: 'string', maxLength: 253 }, maxItems: 16, 'x-kubernetes-list-type': 'set' },
  ),
  ttl: string('Deletes the cluster this long after its creation, for example 90m or 48h. Can be changed or removed.'),
  deletionProtection: field('boolean')(
    'Refuses deletion, a TTL, a restore and the removal of all nodes until it is switched off. Replacing the object without this field keeps it. ' +
      'It does not stop someone with the verb "escalate" from deleting another user\'s cluster.',
  ),
  from: string(
    'The cluster to clone. The clone has the same objects and new keys, and stays in its jurisdiction. Immutable.',
  ),
  suspended: field('boolean')(
    "Stops the cluster's requests and controllers, and keeps its data. " +
      'If someone with the verb "escalate" suspended it, changing, copying or deleting it requires that verb.',
  ),
  nodes: integer(
    'Nodes that a node host runs as containers. They turn on the workload controllers. 0 removes them and their volumes. ' +
      "A clone of the same owner's cluster inherits the number. An update that leaves it out keeps it. " +
      'Nodes on the machine of a local server require the verb "escalate".',
    { minimum: 0, maximum: MAX_CONTAINER_NODES },
  ),
  settings: field('object')(
    'Configuration of the API server, such as authentication, authorization, admissionPlugins and auditPolicy. ' +
      'serviceClusterIPRange can only gain a second IP family. Everyone who may read this object can read the settings.',
    { 'x-kubernetes-preserve-unknown-fields': true },
  ),
  limits: object('Resource limits. Raising one requires the verb "escalate" on the cluster.', limitProperties),
  egress: object('Access to the operator\'s network. Extending it requires the verb "escalate" on the cluster.', {
    allow: array(
      'Destinations that the cluster may call: a host, *.domain, IP address or CIDR, with an optional :port.',
      {
        items: { type: 'string' },
      },
    ),
  }),
  encryption: object(
    'Encryption of Secrets at rest. New clusters start with key version 1.',
    {
      keyVersion: integer('Raising it encrypts all Secrets with a new data key. Lowering it has no effect.', {
        minimum: 1,
        maximum: 2 ** 31 - 1,
      }),
    },
    { required: ['keyVersion'] },
  ),
  snapshots: object(
    "Scheduled snapshots to the deployment's R2 bucket. Not for a cluster with another jurisdiction than the deployment's.",
    {
      interval: string('Time between snapshots, for example 6h. An unchanged cluster is skipped.'),
      retain: integer('Number of snapshots to keep. Default: 7.', { minimum: 1, maximum: 1000 }),
    },
    { required: ['interval'] },
  ),
  kubeconfigSecret: object(
    'A Secret in "system" in which the controller keeps a renewed administrator\'s kubeconfig, under the key "value". ' +
      'Setting it requires access to clusters/kubeconfig, and get, create, update and delete on the Secret.',
    {
      namespace: string('Namespace of the Secret.'),
      name: string('Name of the Secret, which must not exist yet. Default: CLUSTER-kubeconfig.'),
      format: {
        ...string('With "argocd", the Secret also registers the cluster in Argo CD. Default: kubeconfig.'),
        enum: [...SECRET_FORMATS],
      },
    },
    { required: ['namespace'] },
  ),
});

const condition = object(
  'One aspect of the state.',
  {
    type: string('Ready: the cluster serves requests. Reconciled: all of the spec is in effect.'),
    status: string('Whether the condition holds.', { enum: ['True', 'False'] }),
    reason: string('The cause, as one word.'),
    message: string('What is in progress, or what failed.'),
    lastTransitionTime: time('When the status last changed.'),
    observedGeneration: integer('The generation that the condition describes.'),
  },
  { required: ['type', 'status'] },
);

const status = object('The observed state. Reading it does not wake the cluster.', {
  observedGeneration: integer('The latest generation whose settings, limits and TTL are in effect.'),
  conditions: array('Ready, Reconciled, and with spec.nodes NodesReady.', {
    items: condition,
    'x-kubernetes-list-type': 'map',
    'x-kubernetes-list-map-keys': ['type'],
  }),
  version: string('The Kubernetes release that the cluster serves.'),
  url: string("Address of the cluster's API server."),
  settings: field('object')(
    'The settings in effect, including inherited ones. One that is absent has its default. Values that may be secret are hidden.',
    { 'x-kubernetes-preserve-unknown-fields': true, 'x-kubernetes-map-type': 'atomic' },
  ),
  protections: array(
    'Set if the cluster holds objects copied from a live cluster. Each is on unless spec.settings explicitly turns it off.',
    { items: { type: 'string' } },
  ),
  expiresAt: time('When the TTL ends.'),
  sizeBytes: integer("Size of one replica's database, as last reported by the cluster's leader.", { format: 'int64' }),
  size: string('sizeBytes, rounded for display.'),
  placement: object('Where the replicas are now.', placement),
  members: array('Ids of the replicas.', { items: { type: 'integer' } }),
  nodes: integer('The spec.nodes that is in effect.'),
  nodeHost: object("The host that runs the cluster's nodes and keeps their volumes.", {
    name: string('The name in its credential.'),
    id: string('Tells apart machines that share a credential.'),
  }),
  shards: array('The Raft groups besides "main".', {
    items: object('A shard.', {
      name: string('For the flag --shard of "gunwale replicas".'),
      resources: array('What it holds.', { items: { type: 'string' } }),
      replicas: array('Ids of its replicas.', { items: { type: 'integer' } }),
    }),
  }),
  shardSizes: field('object')('As sizeBytes, for each of those groups.', {
    additionalProperties: { type: 'integer', format: 'int64' },
  }),
  eventsLeftOut: object('The last clone or change of shards that left out events.', {
    time: time('When it did.'),
    reason: string('Why they were left out.'),
  }),
  encryption: object('Encryption of Secrets at rest.', {
    keyVersion: integer('The latest data key that all Secrets were encrypted with. 0 if the cluster is not encrypted.'),
    migrating: field('boolean')('Whether the change to a new data key is in progress.'),
  }),
  lastSnapshot: object('The latest scheduled snapshot.', {
    name: string('Its name in the bucket.'),
    time: time('When it was taken.'),
    revision: integer('The revision that it holds.', { format: 'int64' }),
  }),
  snapshotsCountedSince: time('The default of limits.snapshotStorage does not count snapshots from before this time.'),
});

const additionalPrinterColumns: JsonObject[] = [
  { name: 'Ready', type: 'string', jsonPath: '.status.conditions[?(@.type=="Ready")].status' },
  { name: 'Age', type: 'date', jsonPath: '.metadata.creationTimestamp' },
  // A date column cannot show a time in the future.
  { name: 'Expires', type: 'string', jsonPath: '.status.expiresAt' },
  { name: 'Size', type: 'string', jsonPath: '.status.size' },
  { name: 'Locations', type: 'string', jsonPath: '.status.placement.locations' },
  { name: 'Version', type: 'string', jsonPath: '.status.version' },
  { name: 'Replicas', type: 'integer', jsonPath: '.status.placement.replicas', priority: 1 },
  { name: 'URL', type: 'string', jsonPath: '.status.url', priority: 1 },
  { name: 'Message', type: 'string', jsonPath: '.status.conditions[?(@.type=="Reconciled")].message', priority: 1 },
  // Last, so that the earlier columns keep their positions in both tables.
  { name: 'Failing', type: 'string', jsonPath: `.status.conditions[?(@.type=="${WORKLOADS_FAILING}")].status` },
];

const openAPIV3Schema = object('A Kubernetes control plane on this deployment. Deleting it erases all of its data.', {
  spec,
  status,
});

/** A cluster-scoped resource of the tenancy group, with the one version `v1`. */
export function definitionOf(kind: string, version: JsonObject): JsonObject {
  const singular = kind.toLowerCase();
  const plural = `${singular}s`;
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${TENANCY_GROUP}` },
    spec: {
      group: TENANCY_GROUP,
      scope: 'Cluster',
      names: { plural, singular, kind, listKind: `${kind}List` },
      versions: [{ name: 'v1', served: true, storage: true, ...version }],
    },
  };
}

export const clusterDefinition: JsonObject = definitionOf('Cluster', {
  subresources: { status: {} },
  additionalPrinterColumns,
  schema: { openAPIV3Schema },
});
