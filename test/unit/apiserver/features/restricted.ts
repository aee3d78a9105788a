/** Gates that, when off, narrow a feature that stays on. */
import { container } from './enabled.ts';
import { get, type Profile, patch, post, type Step } from './steps.ts';

const PODS = '/api/v1/namespaces/default/pods';
const JOBS = '/apis/batch/v1/namespaces/default/jobs';

export const spread = {
  maxSkew: 1,
  topologyKey: 'zone',
  whenUnsatisfiable: 'DoNotSchedule',
  labelSelector: { matchLabels: { app: 'a' } },
  matchLabelKeys: ['hash'],
};

const pod = (name: string, spec: object): Step =>
  post(
    PODS,
    name,
    {
      metadata: { name, labels: { hash: '1' } },
      spec: { serviceAccountName: 'pods', containers: [container], ...spec },
    },
    (created) => created.spec.topologySpreadConstraints,
  );

const cpu = (amount: string): object => ({ resources: { requests: { cpu: amount } } });
const init = { name: 'i', image: 'i' };
const rules = (action: string): object[] => [{ action, exitCodes: { operator: 'In', values: [1] } }];
const jobPod = (spec: object): Step =>
  patch(`${JOBS}/j`, { spec: { template: { spec } } }, (job) => job.spec.template.spec.nodeSelector);
const suspended = { startTime: '2026-01-01T00:00:00Z', conditions: [{ type: 'Suspended', status: 'True' }] };
/** The message shows the whole template, with its random UID. */
const refusal = (step: Step): Step => ({ ...step, causesOnly: true });

const GATES = [
  ...['ClearingNominatedNodeNameAfterBinding', 'InPlacePodLevelResourcesVerticalScaling'],
  ...['InPlacePodVerticalScalingInitContainers', 'MatchLabelKeysInPodTopologySpreadSelectorMerge'],
  ...['MutablePodResourcesForSuspendedJobs', 'MutableSchedulingDirectivesForSuspendedJobs'],
  'RestartAllContainersOnContainerExits',
];

export const restricted: Profile = {
  flags: [`--feature-gates=${GATES.map((gate) => `${gate}=false`).join()}`],
  steps: [
    post('/api/v1/namespaces/default/serviceaccounts', 'pods', { automountServiceAccountToken: false }),
    pod('spread', { topologySpreadConstraints: [spread] }),
    pod('both', { topologySpreadConstraints: [{ ...spread, matchLabelKeys: ['app'] }] }),
    pod('all', {
      containers: [{ ...container, restartPolicy: 'Never', restartPolicyRules: rules('RestartAllContainers') }],
    }),
    pod('sidecar', { initContainers: [{ ...init, restartPolicy: 'Always', restartPolicyRules: rules('Restart') }] }),
    pod('init', { initContainers: [{ ...init, ...cpu('1') }] }),
    patch(`${PODS}/init/resize`, { spec: { initContainers: [{ ...init, ...cpu('2') }] } }),
    pod('whole', cpu('1')),
    patch(`${PODS}/whole/resize`, { spec: cpu('2') }),
    patch(
      `${PODS}/whole/status`,
      { status: { allocatedResources: { cpu: '1' }, nominatedNodeName: 'a' } },
      ({ status }) => status,
    ),
    post(`${PODS}/whole/binding`, 'whole', { target: { name: 'n' } }),
    get(`${PODS}/whole`, ({ status }) => status.nominatedNodeName),
    patch(`${PODS}/whole/status`, { status: { nominatedNodeName: 'b' } }, ({ status }) => status.nominatedNodeName),
    post(
      JOBS,
      'j',
      { spec: { suspend: true, template: { spec: { restartPolicy: 'Never', containers: [container] } } } },
      () => null,
    ),
    jobPod({ nodeSelector: { a: '1' } }),
    refusal(jobPod({ containers: [{ ...container, ...cpu('1') }] })),
    patch(`${JOBS}/j/status`, { status: suspended }, ({ status }) => status),
    refusal(jobPod({ nodeSelector: { a: '2' } })),
  ],
};
