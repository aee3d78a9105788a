import type { Guard } from '../guards.ts';

const FIELDS = 'test/unit/apiserver/registry/stored-fields.guards.test.ts';
const METADATA = 'test/unit/apiserver/registry/sent-metadata.test.ts';
const CONVERSION = 'test/unit/apiserver/registry/storage-version.test.ts';
const DEADLINE = 'test/unit/apiserver/admission/webhook-deadline.test.ts';
const AFTER_COMMIT = 'test/unit/apiserver/registry/conversion-after-commit.test.ts';
const PODS = 'test/unit/apiserver/features/pods.test.ts';
const GRACE = 'test/unit/controllers/long-grace.test.ts';
const FLAGS = 'test/unit/local/flags/admission-flags.test.ts';

export const guards: Guard[] = [
  {
    guard: "an autoscaler's annotations in v1 cannot change its status",
    file: 'src/apiserver/resources/strategies/autoscaler.ts',
    find: "assign(v2, 'status', asV2(old).status)",
    replace: 'v2',
    test: `${FIELDS} > an autoscaler's annotations in v1 change neither its status nor, through status, its spec`,
  },
  {
    guard: "an autoscaler's status in v1 cannot change its spec",
    file: 'src/apiserver/resources/strategies/autoscaler.ts',
    find: "      assign(v2, 'spec', asV2(old).spec);\n",
    replace: '',
    test: `${FIELDS} > an autoscaler's annotations in v1 change neither its status nor, through status, its spec`,
  },
  {
    guard: 'managedFields that admission has broken are reset',
    file: 'src/apiserver/admission/chain.ts',
    find: '    resetInvalidManagedFields(attributes, managedFields);\n',
    replace: '',
    test: `${FIELDS} > managedFields that a webhook has broken are reset`,
  },
  {
    guard: "a built-in object over etcd's limit is refused",
    file: 'src/apiserver/resources/scope.ts',
    find: 'exceedsEtcdLimit(bytes) &&',
    replace: 'scope.resource.custom !== undefined && exceedsEtcdLimit(bytes) &&',
    test: `${FIELDS} > a built-in object over etcd's limit is refused`,
  },
  {
    guard: 'a pod loses podCertificate sources while their gate is off',
    file: 'src/apiserver/resources/gated-fields.ts',
    find: "  PodCertificateRequest: inVolumes('projected.sources[].podCertificate'),\n",
    replace: '',
    test: `${PODS} > PodCertificateRequest=false drops podCertificate`,
  },
  {
    guard: 'a pod loses the obsolete init container annotations',
    file: 'src/apiserver/resources/init-container-annotations.ts',
    find: '!OBSOLETE.includes(key)',
    replace: "key !== ''",
    test: `${FIELDS} > a pod loses the obsolete init container annotations, and a volume source whose gate is off`,
  },
  {
    guard: "a pod's status cannot start its deletion",
    file: 'src/apiserver/resources/strategies/pod.ts',
    find: '    delete pod.metadata.deletionTimestamp;\n',
    replace: '',
    test: `${METADATA} > a pod's status neither sets nor changes the deletion timestamp: PUT application/json`,
  },
  {
    guard: 'a subresource that resets metadata rejects another uid',
    file: 'src/apiserver/resources/strategy.ts',
    find: '?? resetMetadataForStatus)',
    replace: '?? resetMetadata)',
    test: `${METADATA} > a status that resets metadata ignores labels and the deletion timestamp, and rejects another identity`,
  },
  {
    guard: 'a conversion webhook cannot add invalid labels',
    file: 'src/apiserver/resources/conversion-webhook.ts',
    find: 'deepEqual(field, given[key]) ? []',
    replace: 'true ? []',
    test: `${CONVERSION} > a webhook cannot add invalid labels`,
  },
  {
    guard: 'a write that has committed is not repeated for its conversion',
    file: 'src/apiserver/context/hook.ts',
    find: 'ctx.policy.committed ? ctx.policy.bare.records : ctx.keyspace',
    replace: 'ctx.keyspace',
    test: `${AFTER_COMMIT} > a create is not repeated when the policy changes while its response is converted`,
  },
  {
    guard: 'a long grace period cannot block a deletion',
    file: 'src/apiserver/resources/deletion.ts',
    find: 'Math.min(Number(seconds), MAX_SECONDS)',
    replace: 'Number(seconds)',
    test: `${GRACE} > a pod with a grace period of 9999999999999 s can be deleted`,
  },
  {
    guard: 'a short timeout cannot skip a webhook',
    file: 'src/apiserver/admission/webhooks/call.ts',
    find: 'call.finally(() => requireTimeLeft(ctx))',
    replace: 'call',
    test: `${DEADLINE} > a response 500 after the deadline ends the request, whatever the failure policy`,
  },
  {
    guard: 'static manifests of admission are refused, not ignored',
    file: 'src/local/flags/readers/admission.ts',
    find: 'v.is(staticManifests, inner)',
    replace: 'false',
    test: `${FLAGS} > --admission-control-config-file > fails the start for - {name: ValidatingAdmissionPolicy, configuration: {staticManifestsDir: /a}}`,
  },
];
