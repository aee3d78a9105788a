/** The CustomResourceDefinition of `OwnerQuota`, and the rules that its schema cannot express. */

import type { Plugin } from '../../apiserver/context/context.ts';
import { OWNER_LABEL, TENANCY_GROUP } from '../../apiserver/tenants/cluster-resource.ts';
import { restrictionErrors } from '../../apiserver/tenants/limits.ts';
import {
  DEFAULT_CREATIONS_PER_DAY,
  DEFAULT_QUOTA,
  MAX_RETAINED_NAMES,
  type OwnerQuota,
  UNLIMITED_TTL,
} from '../../apiserver/tenants/owner-quota.ts';
import type { JsonObject } from '../../machinery/api/object.ts';
import { causes, invalid, type StatusCause } from '../../machinery/status/status.ts';
import { touch } from '../../protocol/storage/json-record.ts';
import { array, definitionOf, limitProperties, object, string } from '../lifecycle/definition.ts';
import { protectionOf } from '../lifecycle/guards/definition-protection.ts';
import { ownerId } from '../lifecycle/guards/owners.ts';
import { limitOf } from './amounts.ts';
import { isNamePattern } from './names.ts';
import { QUOTAS_KEY } from './records.ts';

const NAME = `ownerquotas.${TENANCY_GROUP}`;

const count = (description: string): JsonObject => ({ type: 'integer', description, format: 'int32', minimum: 0 });
const text = (description: string, maxLength: number): JsonObject => string(description, { minLength: 1, maxLength });

const spec: JsonObject = {
  type: 'object',
  description: `The limits. One that is not set comes from the quota "${DEFAULT_QUOTA}".`,
  default: {},
  properties: {
    owner: text(`The owner's user name. The quota "${DEFAULT_QUOTA}" has none, and applies to every owner.`, 1024),
    clusters: count('Number of clusters, including those that are being deleted.'),
    replicas: count('Sum of spec.replicas.'),
    nodes: count('Sum of spec.nodes.'),
    storage: text('Sum of spec.limits.storage, for example 20Gi.', 32),
    maxTTL: text(`Longest spec.ttl, for example 72h, or "${UNLIMITED_TTL}". With a limit, clusters need a TTL.`, 32),
    creationsPerDay: count(
      `Clusters that the owner may create in any 24 hours. Default: ${DEFAULT_CREATIONS_PER_DAY}.`,
    ),
    limits: object(
      'Lowers the default and the maximum of spec.limits in the clusters that the owner creates. Needs spec.owner.',
      limitProperties,
    ),
    retainedFrom: array(
      "Set by the server on a quota that keeps the operator's suspension or limits of deleted clusters in force.",
      { maxItems: MAX_RETAINED_NAMES, items: text('The name of such a cluster.', 63) },
    ),
    names: array("Patterns, one of which a cluster's name must match when it is created or transferred.", {
      maxItems: 64,
      items: text(
        '* is any text, {word} is text without a hyphen, {uid} is the uid of the owner, and {owner-id} is a digest of their name.',
        128,
      ),
    }),
  },
};

export const quotaDefinition: JsonObject = definitionOf('OwnerQuota', {
  additionalPrinterColumns: [
    { name: 'Owner', type: 'string', jsonPath: '.spec.owner' },
    { name: 'Clusters', type: 'integer', jsonPath: '.spec.clusters' },
    { name: 'Replicas', type: 'integer', jsonPath: '.spec.replicas' },
    { name: 'Storage', type: 'string', jsonPath: '.spec.storage' },
    { name: 'Max TTL', type: 'string', jsonPath: '.spec.maxTTL' },
    { name: 'Names', type: 'string', jsonPath: '.spec.names' },
    { name: 'Retained From', type: 'string', jsonPath: '.spec.retainedFrom' },
    { name: 'Nodes', type: 'integer', jsonPath: '.spec.nodes' },
  ],
  schema: {
    openAPIV3Schema: object('Limits the clusters of an owner. Lowering a limit deletes nothing.', { spec }),
  },
});

function quotaErrors({ metadata, spec }: OwnerQuota): StatusCause[] {
  const errors: StatusCause[] = restrictionErrors({ limits: spec.limits });
  if (spec.limits !== undefined && spec.owner === undefined)
    errors.push(causes.forbidden('spec.limits', "only an owner's own quota can have limits"));
  if (metadata.name === DEFAULT_QUOTA && spec.owner !== undefined)
    errors.push(causes.forbidden('spec.owner', `the quota "${DEFAULT_QUOTA}" applies to every owner`));
  if (metadata.name !== DEFAULT_QUOTA && spec.owner === undefined)
    errors.push(causes.required('spec.owner', `only the quota "${DEFAULT_QUOTA}" applies to every owner`));
  if (!((limitOf(spec, 'storage') ?? 0) >= 0))
    errors.push(causes.invalid('spec.storage', spec.storage, 'must be a quantity of 0 or more, such as 20Gi'));
  if (!((limitOf(spec, 'maxTTL') ?? 1) > 0))
    errors.push(causes.invalid('spec.maxTTL', spec.maxTTL, `must be a duration such as 72h, or "${UNLIMITED_TTL}"`));
  for (const [i, pattern] of (spec.names ?? []).entries())
    if (!isNamePattern(pattern))
      errors.push(
        causes.invalid(
          `spec.names[${i}]`,
          pattern,
          'may have only lowercase letters, digits, hyphens, *, {word}, {uid} and {owner-id}',
        ),
      );
  return errors;
}

export const quotaAdmission: Plugin = {
  name: 'OwnerQuotaLifecycle',
  resources: [`${TENANCY_GROUP}/ownerquotas`],
  operations: ['CREATE', 'UPDATE'],
  /** The label finds an owner's quotas; the default quota has an empty one. The schema has not been checked yet. */
  async admit({ object }) {
    const { metadata, spec } = object as unknown as Partial<OwnerQuota>;
    const id = typeof spec?.owner === 'string' ? await ownerId(spec.owner) : '';
    metadata!.labels = { ...metadata!.labels, [OWNER_LABEL]: id };
  },
  validate({ object, name }) {
    const errors = quotaErrors(object as unknown as OwnerQuota);
    if (errors.length > 0) throw invalid({ group: TENANCY_GROUP, name: 'OwnerQuota' }, name, errors);
  },
  charge: async () => ({ conditions: [], operations: [touch(QUOTAS_KEY)] }),
};

/** Deleting the definition would delete every quota. */
export const quotaDefinitionProtection: Plugin = protectionOf('OwnerQuota', [NAME]);
