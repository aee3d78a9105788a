/** Quotas of extended resources that DeviceClasses provide. */
import { CONTAINER, CORE, check, create, get, PODS, patch, pod, type Scenario, type Step } from './steps.ts';

const GROUP = '/apis/resource.k8s.io/v1';
const CLAIMS = `${GROUP}/namespaces/default/resourceclaims`;
const QUOTA = `${CORE}/resourcequotas/q`;
const GPU = 'requests.example.com/gpu';
const IMPLICIT = 'requests.deviceclass.resource.kubernetes.io';

const hard = { [GPU]: '4', [`${IMPLICIT}/gpu`]: '20', [`${IMPLICIT}/nic`]: '1' };
const used = Object.fromEntries(Object.keys(hard).map((entry) => [entry, '0']));

const claim = (name: string, deviceClassName: string, count: number, metadata = {}): Step =>
  create(
    CLAIMS,
    name,
    { spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName, count } }] } } },
    metadata,
  );

const forPod = (uid = '{uid:p}'): object => ({
  annotations: { 'resource.kubernetes.io/extended-resource-claim': 'true' },
  ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'p', uid, controller: true }],
});

const usage = (title: string): Step => check(title, get(QUOTA), ({ status }) => status.used);
const mappings = [{ containerName: 'c', resourceName: 'example.com/gpu', requestName: 'r' }];

export const devices: Scenario = {
  steps: [
    create(`${GROUP}/deviceclasses`, 'gpu', { spec: { extendedResourceName: 'example.com/gpu' } }),
    create(`${GROUP}/deviceclasses`, 'nic'),
    create(`${CORE}/resourcequotas`, 'q', { spec: { hard } }),
    patch(`${QUOTA}/status`, { status: { hard } }),
    check('before the first count', claim('a', 'gpu', 1)),
    patch(`${QUOTA}/status`, { status: { used } }),
    check('beyond the explicit name', claim('a', 'gpu', 8)),
    check('beyond both names', claim('a', 'gpu', 21)),
    check('beyond the implicit name', claim('a', 'nic', 2)),
    check('another class', claim('other', 'other', 8)),
    check('within the quota', claim('a', 'gpu', 1)),
    pod('p', { containers: [{ ...CONTAINER, resources: { limits: { 'example.com/gpu': '3' } } }] }),
    usage('claims and pods add up'),
    check('for a pod with another uid', claim('b', 'gpu', 3, forPod('other'))),
    check('for more than the pod requests', claim('b', 'gpu', 4, forPod())),
    check('for the pod', claim('b', 'gpu', 3, forPod())),
    usage('the claim of a pod does not count twice'),
    check('a second claim for the pod', claim('c', 'gpu', 3, forPod())),
    check('detach the claim from the pod', patch(`${CLAIMS}/b`, { metadata: { annotations: null } })),
    check('label the claim', patch(`${CLAIMS}/b`, { metadata: { labels: { a: 'b' } } })),
    patch(`${PODS}/p/status`, {
      status: { extendedResourceClaimStatus: { resourceClaimName: 'd', requestMappings: mappings } },
    }),
    check('a claim that the pod does not name', claim('c', 'gpu', 3, forPod())),
    check('the claim that the pod names', claim('d', 'gpu', 3, forPod())),
  ],
};
