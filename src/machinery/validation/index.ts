import { bounded } from '../../util/work-meter.ts';
import { devicesToV1 } from '../api/conversions/devices.ts';
import { deepEqual, type KubeObject } from '../api/object.ts';
import type { Resource } from '../api/resource.ts';
import { validateCommonMetadata, validateMetadata, validateMetadataUpdate } from '../meta/metadata.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { admissionPolicyValidators } from './admission/policies.ts';
import { webhookConfigurationValidators } from './admission/webhook-configurations.ts';
import { definitionValidators } from './apiextensions.ts';
import { apiRegistrationValidators } from './apiregistration.ts';
import { autoscalingValidators } from './autoscaling.ts';
import { batchValidators } from './batch/batch.ts';
import { certificateValidators } from './certificates/certificates.ts';
import { podCertificateValidators } from './certificates/pod-certificate-requests.ts';
import { trustBundleValidators } from './certificates/trust-bundles.ts';
import { configurationValidators } from './configuration.ts';
import { coordinationValidators } from './coordination.ts';
import { customFaults, typeFaults } from './custom.ts';
import { withDeclarativeErrors } from './declarative/index.ts';
import { deviceClaimValidators } from './devices/claims.ts';
import { deviceSliceValidators } from './devices/slices.ts';
import { deviceStatusValidators } from './devices/status.ts';
import { deviceTaintRuleValidators } from './devices/taint-rules.ts';
import { eventValidators } from './events.ts';
import { flowControlValidators } from './flowcontrol.ts';
import { endpointSliceValidators } from './networking/endpoint-slices.ts';
import { endpointValidators } from './networking/endpoints.ts';
import { networkingValidators } from './networking/networking.ts';
import { serviceValidators } from './networking/services.ts';
import { nodeValidators } from './nodes.ts';
import { podValidators } from './pods/pods.ts';
import { policyValidators } from './policy.ts';
import { quotaValidators } from './quotas.ts';
import { rbacValidators } from './rbac.ts';
import { runtimeClassValidators } from './runtime-classes.ts';
import { schedulingValidators } from './scheduling.ts';
import type { Validator } from './shared/validator.ts';
import { reservingStaticNames } from './static-names.ts';
import { migrationValidators } from './storage-migrations.ts';
import { storageValidators } from './volumes/storage.ts';
import { volumeValidators } from './volumes/volumes.ts';
import { workloadStatusValidators } from './workload-status.ts';
import { workloadValidators } from './workloads.ts';

/** Validators of the API groups, each a file of its own, by `group/resource` or `group/resource/subresource`. */
const validators: ReadonlyMap<string, Validator> = new Map<string, Validator>([
  ...rbacValidators,
  ...configurationValidators,
  ...podValidators,
  ...serviceValidators,
  ...endpointValidators,
  ...endpointSliceValidators,
  ...workloadValidators,
  ...workloadStatusValidators,
  ...batchValidators,
  ...storageValidators,
  ...volumeValidators,
  ...quotaValidators,
  ...nodeValidators,
  ...eventValidators,
  ...certificateValidators,
  ...podCertificateValidators,
  ...migrationValidators,
  ...trustBundleValidators,
  ...deviceTaintRuleValidators,
  ...definitionValidators,
  ...deviceClaimValidators,
  ...deviceSliceValidators,
  ...deviceStatusValidators,
  ...runtimeClassValidators,
  ...schedulingValidators,
  ...policyValidators,
  ...networkingValidators,
  ...flowControlValidators,
  ...coordinationValidators,
  ...autoscalingValidators,
  ...apiRegistrationValidators,
  ...[...admissionPolicyValidators, ...webhookConfigurationValidators].map(reservingStaticNames),
]);

const validatorOf = (resource: Resource, subresource: string): Validator | undefined => {
  if (resource.custom !== undefined) return undefined;
  const key = `${resource.group}/${resource.resource}`;
  return validators.get(subresource === '' ? key : `${key}/${subresource}`);
};

function ownFaults(
  resource: Resource,
  subresource: string,
  object: KubeObject,
  old: KubeObject | undefined,
  warnings: string[],
): StatusCause[] {
  if (resource.custom !== undefined) return customFaults(resource.custom, subresource, object, old, warnings);
  const validator = validatorOf(resource, subresource);
  if (old !== undefined && validator?.update !== undefined)
    return validator.update(devicesToV1(object), devicesToV1(old));
  return validator?.create?.(devicesToV1(object)) ?? [];
}

/** Causes beyond the metadata: of the built-in kind, or of the schema of a custom resource. */
function validateOwn(
  resource: Resource,
  subresource: string,
  object: KubeObject,
  old?: KubeObject,
  warnings: string[] = [],
): StatusCause[] {
  return bounded(
    () => ownFaults(resource, subresource, object, old, warnings),
    ({ message }) => {
      // A stored object that is over the limit must still be able to lose its finalizers.
      const isUnchanged = old !== undefined && deepEqual({ ...object, metadata: {} }, { ...old, metadata: {} });
      return isUnchanged ? [] : [causes.forbidden('<nil>', `cannot be validated: ${message}`)];
    },
  );
}

const foreignKind = (resource: Resource, object: KubeObject) =>
  resource.custom === undefined ? [] : typeFaults(resource, object);

/** Causes of a new object that is invalid, in the order in which upstream lists them; empty when it is valid. */
export function validateCreate(resource: Resource, object: KubeObject): StatusCause[] {
  const foreign = foreignKind(resource, object);
  if (foreign.length > 0) return foreign;
  const validator = validatorOf(resource, '');
  const metadata = validator?.metadata?.(object) ?? object.metadata;
  const own = [
    ...(validator?.beforeMetadata?.(object) ?? []),
    ...validateMetadata(resource, { ...object, metadata }),
    ...validateOwn(resource, '', object),
  ];
  return withDeclarativeErrors(own.length > 0 ? own : validateCommonMetadata(resource, object), resource, object);
}

/** Causes of a changed object that is invalid; `subresource` is empty for the object itself. */
export function validateUpdate(
  resource: Resource,
  subresource: string,
  object: KubeObject,
  old: KubeObject,
  warnings: string[] = [],
): StatusCause[] {
  const foreign = foreignKind(resource, object);
  if (foreign.length > 0) return foreign;
  const own = validateOwn(resource, subresource, object, old, warnings);
  const handwritten = [...validateMetadataUpdate(resource, object, old, subresource), ...own];
  return withDeclarativeErrors(handwritten, resource, object, old);
}
