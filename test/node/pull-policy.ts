import type { Kubectl } from './join.ts';

/** The pod certificate tests always pull an image that the nodes have but cannot pull. This lets them use it. */
export async function usePresentImages(kubectl: Kubectl): Promise<void> {
  const base = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: 'use-present-images' } };
  const matchConstraints = {
    namespaceSelector: { matchLabels: { 'e2e-framework': 'projected-podcertificate' } },
    resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
  };
  const expression = '[JSONPatch{op: "add", path: "/spec/containers/0/imagePullPolicy", value: "IfNotPresent"}]';
  const mutations = [{ patchType: 'JSONPatch', jsonPatch: { expression } }];
  const items = [
    { ...base, kind: 'MutatingAdmissionPolicy', spec: { matchConstraints, mutations, reinvocationPolicy: 'Never' } },
    { ...base, kind: 'MutatingAdmissionPolicyBinding', spec: { policyName: base.metadata.name } },
  ];
  await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
}
