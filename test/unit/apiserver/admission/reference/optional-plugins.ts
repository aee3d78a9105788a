/** Plugins that are off by default. */
import {
  as,
  CONTAINER,
  CORE,
  check,
  create,
  dryRun,
  grant,
  NAMESPACES,
  namespace,
  patch,
  pod,
  remove,
  rule,
  type Scenario,
  type Step,
  settled,
} from './steps.ts';
import { patching, webhook } from './webhook.ts';

const MAPS = `${CORE}/configmaps`;
const SERVICES = `${CORE}/services`;

/** Creates a pod while its namespace has an annotation. */
const annotated = (name: string, values: string[], spec: object, pick?: Step['pick']): Step[] => {
  const set = (value: string | null): Step =>
    patch(CORE, { metadata: { annotations: { [`scheduler.alpha.kubernetes.io/${name}`]: value } } });
  return [
    ...values.flatMap((value) => [set(value), check(`${name}: ${value}`, dryRun(pod('p', spec)), pick)]),
    set(null),
  ];
};

const placement: Step[] = [
  ...annotated(
    'node-selector',
    ['', ' c = d ', 'a=x', 'c=d,', 'c==d', '=d', 'c=-'],
    { nodeSelector: { a: 'b' } },
    ({ spec }) => spec?.nodeSelector,
  ),
  ...namespace('limited'),
  check('a node selector outside the allow list', pod('p', { nodeSelector: { a: 'x' } }, {}, 'limited')),
  check('a node selector in the allow list', pod('p', { nodeSelector: { a: 'b' } }, {}, 'limited')),
  check('a toleration outside the allow list of the cluster', pod('p', { tolerations: [{ operator: 'Exists' }] })),
  ...annotated(
    'tolerationsWhitelist',
    [
      '',
      'null',
      '[',
      '{"key":"b"}',
      '["b"]',
      '[null]',
      '[{"key":"b"}]',
      '[{"key":"a","value":"1"}]',
      '[{"Key":"b","operator":"Exists"}]',
      '[{"key":0,"operator":"Exists"}]',
      '[{"key":"a","operator":"Gt","value":"1"}]',
    ],
    { tolerations: [{ key: 'a', operator: 'Equal', value: '1' }] },
  ),
  ...annotated(
    'defaultTolerations',
    ['[{"key":"ok","operator":"Exists","other":1}]', '{}'],
    {},
    ({ spec }) => spec?.tolerations,
  ),
  check(
    'an extended resource is tolerated',
    dryRun(pod('p', { containers: [{ ...CONTAINER, resources: { limits: { 'example.com/gpu': '1' } } }] })),
    ({ spec }) => spec?.tolerations,
  ),
  check(
    'anti-affinity across a zone',
    pod('p', {
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone' }] } },
    }),
  ),
];

const ownedBy = (kind: string, blockOwnerDeletion = true): object => ({
  ownerReferences: [{ apiVersion: 'v1', kind, name: 'o', uid: 'u', blockOwnerDeletion }],
});

const owners: Step[] = [
  ...grant('writer', ['create', 'patch'], ['configmaps']),
  ...grant('finalizer', ['create', 'update'], ['configmaps', 'pods/finalizers']),
  check('create with an owner', as('writer', create(MAPS, 'a', {}, ownedBy('Pod', false)))),
  check('change the owner', as('writer', patch(`${MAPS}/a`, { metadata: ownedBy('Node', false) }))),
  check('block an owner', as('writer', create(MAPS, 'b', {}, ownedBy('Pod')))),
  check('block an owner with permission', as('finalizer', create(MAPS, 'b', {}, ownedBy('Pod')))),
  check('block an unknown kind', as('finalizer', create(MAPS, 'c', {}, ownedBy('Unknown')))),
  check('block an unknown kind as an administrator', create(MAPS, 'c', {}, ownedBy('Unknown'))),
];

/** Sent at once, so that the rate limit has no time to recover. */
const event = (name: string): Step =>
  settled(create(`${CORE}/events`, name, { involvedObject: { namespace: 'default' } }), 0);
const NEW_EVENT = {
  eventTime: '2020-01-01T00:00:00.000000Z',
  reportingController: 'a.b/c',
  reportingInstance: 'a',
  action: 'a',
  reason: 'a',
  type: 'Normal',
};

const others: Step[] = [
  event('a'),
  check('an event beyond the limit', event('b')),
  check('an event in a dry run', dryRun(event('b'))),
  check('an event of the newer API', create('/apis/events.k8s.io/v1/namespaces/default/events', 'c', NEW_EVENT)),
  check('an external IP', create(SERVICES, 's', { spec: { ports: [{ port: 80 }], externalIPs: ['192.0.2.7'] } })),
  check('a missing namespace is created', create(`${NAMESPACES}/new/configmaps`, 'a')),
  check('but not in a dry run', dryRun(create(`${NAMESPACES}/none/configmaps`, 'a'))),
  check(
    'a system priority class stays without its plugin',
    remove('/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical'),
  ),
];

const VOLUMES = { volumes: [{ name: 'v', image: { reference: 'i:1' } }] };

const images: Step[] = [
  check('images are always pulled', dryRun(pod('p', VOLUMES)), ({ spec }) => spec.volumes),
  webhook('mutating', 'pods', [rule(['pods'])], { reinvocationPolicy: 'IfNeeded' }),
  check(
    'a webhook keeps an image from being pulled',
    pod('p', {}, patching('/spec/containers/0/imagePullPolicy', 'Never')),
  ),
  check(
    'a webhook keeps a volume from being pulled',
    pod('p', VOLUMES, patching('/spec/volumes/0/image/pullPolicy', 'Never')),
  ),
];

const ENABLED = [
  'AlwaysAdmit',
  'AlwaysPullImages',
  'DenyServiceExternalIPs',
  'EventRateLimit',
  'ExtendedResourceToleration',
  'LimitPodHardAntiAffinityTopology',
  'NamespaceAutoProvision',
  'NamespaceExists',
  'OwnerReferencesPermissionEnforcement',
  'PodNodeSelector',
  'PodTolerationRestriction',
];

export const optional: Scenario = {
  flags: [
    `--enable-admission-plugins=${ENABLED}`,
    '--disable-admission-plugins=DefaultTolerationSeconds,NamespaceLifecycle,Priority',
  ],
  configuration: {
    EventRateLimit: {
      apiVersion: 'eventratelimit.admission.k8s.io/v1alpha1',
      kind: 'Configuration',
      limits: [{ type: 'Namespace', qps: 1, burst: 1 }],
    },
    PodNodeSelector: { podNodeSelectorPluginConfig: { limited: 'a=b' } },
    PodTolerationRestriction: {
      apiVersion: 'podtolerationrestriction.admission.k8s.io/v1alpha1',
      kind: 'Configuration',
      whitelist: ['ok', 'example.com/gpu'].map((key) => ({ key, operator: 'Exists' })),
    },
  },
  steps: [...placement, ...owners, ...others, ...images],
};
