/** A controller's direct calls give what the same calls give as ordinary requests. */

import { afterEach, expect, test, vi } from 'vitest';
import { Auditor } from '../../../src/apiserver/audit/index.ts';
import { controllerUser, SCHEDULER_USER } from '../../../src/apiserver/authn/loopback.ts';
import { parseAuditPolicy } from '../../../src/apiserver/config/audit/policy.ts';
import { parseConfig } from '../../../src/apiserver/config/index.ts';
import { Metrics } from '../../../src/apiserver/metrics/metrics.ts';
import type { Outbound } from '../../../src/apiserver/outbound/index.ts';
import { DirectRequest, DirectResponse, type ServerRequest } from '../../../src/apiserver/request/direct.ts';
import type { ApiError } from '../../../src/controllers/runtime/api-error.ts';
import { ApiClient } from '../../../src/controllers/runtime/connection.ts';
import { Slice, StepMeter } from '../../../src/controllers/runtime/step-meter.ts';
import type { KubeObject } from '../../../src/machinery/api/object.ts';
import { testApp } from '../../support/app.ts';
import { seededRandom } from '../../support/seeded-random.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const ADMISSION = '/apis/admissionregistration.k8s.io/v1';
const ACCOUNT = `${NAMESPACE}/serviceaccounts/default`;
const BINDING = `${ADMISSION}/validatingadmissionpolicybindings/images`;
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const EVERYTHING = { apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['pods', 'pods/*'] };
const AUDIT = '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"RequestResponse"}]}';
const WRITER = controllerUser('writer');

const webhooks = (name: string) => ({
  metadata: { name },
  webhooks: [
    {
      name: `${name}.example.com`,
      clientConfig: { url: `https://webhook.example.com/${name}` },
      rules: [EVERYTHING],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    },
  ],
});

const GUARDS: [path: string, object: object][] = [
  [`${NAMESPACE}/serviceaccounts`, { metadata: { name: 'default' } }],
  [`${RBAC}/clusterroles`, { metadata: { name: 'pods' }, rules: [{ ...EVERYTHING, verbs: ['*'], resources: ['*'] }] }],
  [
    `${RBAC}/clusterrolebindings`,
    {
      metadata: { name: 'pods' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'pods' },
      subjects: [{ kind: 'User', name: WRITER }],
    },
  ],
  [`${NAMESPACE}/resourcequotas`, { metadata: { name: 'pods' }, spec: { hard: { pods: '6' } } }],
  [`${ADMISSION}/mutatingwebhookconfigurations`, webhooks('mutate')],
  [`${ADMISSION}/validatingwebhookconfigurations`, webhooks('validate')],
  [
    `${ADMISSION}/validatingadmissionpolicies`,
    {
      metadata: { name: 'images' },
      spec: {
        matchConstraints: { resourceRules: [{ ...EVERYTHING, operations: ['CREATE'], resources: ['pods'] }] },
        validations: [{ expression: "object.spec.containers[0].image != 'banned'", message: 'banned image' }],
      },
    },
  ],
  [
    `${ADMISSION}/validatingadmissionpolicybindings`,
    { metadata: { name: 'images' }, spec: { policyName: 'images', validationActions: ['Deny'] } },
  ],
];

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

/** Makes times, uids and generated names the same in each run. */
function fixEntropy(): void {
  const random = seededRandom(0);
  let uids = 0;
  vi.useFakeTimers({ toFake: ['Date'], now: Date.UTC(2026, 0, 1) });
  vi.spyOn(Math, 'random').mockImplementation(random);
  vi.spyOn(crypto, 'randomUUID').mockImplementation(() => `0-0-0-0-${++uids}`);
  vi.spyOn(crypto, 'getRandomValues').mockImplementation((array) => {
    const bytes = array as unknown as Uint8Array;
    for (let i = 0; i < bytes.length; i++) bytes[i] = Math.floor(random() * 256);
    return array;
  });
}

const asOrdinary = ({ url, method, headers, directBody }: DirectRequest): Request =>
  new Request(url, { method, headers: [...headers], ...(directBody.bytes.length > 0 && { body: directBody.bytes }) });

async function perform(seed: number, isDirect: boolean) {
  fixEntropy();
  const random = seededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
  const seen = { results: [] as unknown[], reviews: [] as unknown[], audit: [] as unknown[], directResponses: 0 };
  const outbound: Outbound = async ({ body, ...call }) => {
    const { request, ...type } = (await new Response(body as BodyInit).json()) as { request: Record<string, string> };
    seen.reviews.push(request);
    const patch = btoa(
      JSON.stringify([{ op: 'add', path: '/metadata/labels', value: { n: `${seen.reviews.length}` } }]),
    );
    const mutates = JSON.stringify(call).includes('/mutate') && request.operation !== 'DELETE';
    const response = { uid: request.uid, allowed: random() > 0.08, ...(mutates && { patchType: 'JSONPatch', patch }) };
    return Response.json({ ...type, response: response.allowed ? response : { uid: request.uid, allowed: false } });
  };
  const sink = { write: (event: object) => void seen.audit.push(structuredClone(event)) };
  const auditor = new Auditor(parseAuditPolicy(AUDIT), [sink], new Metrics(new Date()));
  const app = await testApp(['default'], outbound, { workloadControllers: true }, { auditor });
  for (const [path, object] of GUARDS) expect((await app.call('POST', path, object)).status, path).toBe(201);
  const counted = { status: { hard: { pods: '6' }, used: { pods: '0' } } };
  const merge = { 'content-type': 'application/merge-patch+json' };
  await app.call('PATCH', `${NAMESPACE}/resourcequotas/pods/status`, counted, merge);
  const watch = await app.keyspace.watch(
    { prefix: '/registry/', start: { type: 'now', consistency: { type: 'linearizable' } } },
    new AbortController().signal,
  );

  const api = async (request: ServerRequest): Promise<Response> => {
    expect(request).toBeInstanceOf(DirectRequest);
    const response = await app.fetch(isDirect ? (request as Request) : asOrdinary(request as DirectRequest));
    if (response instanceof DirectResponse) seen.directResponses++;
    return response;
  };
  const config = parseConfig(JSON.stringify({ tenant: { uid: 'test', name: 'default', replicas: [1] } }));
  const run = { meter: new StepMeter(() => undefined, new Slice()) };
  const [writer, stranger] = [WRITER, SCHEDULER_USER].map((user) => new ApiClient({ config, api, run }, { user }));
  const templates = ['web', 'web', 'web', 'banned', '', 'é<>'.repeat(9_000)].map((image) => ({
    metadata: { generateName: 'web-' },
    spec: { containers: [{ name: 'c', image }] },
  }));
  const odd = [{ labels: { a: '\ud800' } }, { generation: 1n }, { unknown: 1 }, { labels: 1 }, { finalizers: [] }];
  templates.push(...odd.map((more) => ({ ...templates[0]!, metadata: { generateName: 'odd-', ...more } })));
  const versions: KubeObject[] = [{ metadata: { name: 'absent' } }];
  const keep = (pod: KubeObject): KubeObject => versions[versions.push(pod) - 1]!;
  const failure = ({ code, kind, message }: ApiError): string => `${code} ${kind} ${message}`;
  /** What may change between two replicas of a template. */
  const changes = [
    () => undefined,
    () => undefined,
    () => vi.setSystemTime(Date.now() + 1_000),
    () => app.call('PATCH', ACCOUNT, { automountServiceAccountToken: random() < 0.5 }, merge),
    () => app.call('PATCH', BINDING, { spec: { validationActions: [pick(['Deny', 'Audit'])] } }, merge),
    () => app.call('PATCH', `${NAMESPACE}/resourcequotas/pods/status`, counted, merge),
  ];
  const replicas = async (client: ApiClient, template: KubeObject): Promise<void> => {
    for (let i = 0; i < 4; i++) {
      seen.results.push(await client.create(`${NAMESPACE}/pods`, template).then(keep, failure));
      await pick(changes)();
    }
  };
  for (let step = 0; step < 160; step++) {
    const [client, pod] = [random() < 0.05 ? stranger! : writer!, pick(versions.slice(-8))];
    const path = `${NAMESPACE}/pods/${pod.metadata.name}`;
    const create = () => client.create(`${NAMESPACE}/pods`, pick(templates)).then(keep);
    const act = pick<() => Promise<unknown>>([
      create,
      create,
      () => replicas(client, pick(templates.slice(0, 4))),
      () => client.update(`${path}/status`, { ...pod, status: { phase: pick(['Running', 'Failed']) } }).then(keep),
      () => client.write('POST', `${path}/binding`, { metadata: { name: pod.metadata.name }, target: { name: 'n' } }),
      () => client.patched(path, { metadata: { annotations: { step: `${step}` } } }).then(keep),
      () => client.delete(path, { preconditions: { uid: pod.metadata.uid } }),
      () => client.get(path).then(keep),
    ]);
    seen.results.push(await act().catch(failure));
  }

  const { records, revision } = await app.keyspace.list({
    prefix: '/',
    limit: 0,
    consistency: { type: 'linearizable' },
  });
  const events: string[] = [];
  for (let last = 0; last < revision;)
    for (const event of (await watch.next())!) {
      if (!('record' in event)) continue;
      last = event.record.modRevision;
      events.push(`${event.type} ${last} ${Buffer.from(event.record.value)}`);
    }
  const stored = records.map((record) => ({ ...record, value: Buffer.from(record.value).toString('latin1') }));
  return { ...seen, events, stored, work: await app.keyspace.work(10_000) };
}

test.for([1, 2])('stored bytes, watch events, audit events and webhook calls are equal, seed %i', async (seed) => {
  const [direct, ordinary] = [await perform(seed, true), await perform(seed, false)];
  expect({ ...direct, directResponses: 0 }).toEqual(ordinary);
  expect(direct.directResponses).toBeGreaterThan(15);
  const failures = direct.results.filter((result) => typeof result === 'string').join('\n');
  for (const cause of [
    'denied the request',
    'banned image',
    'exceeded quota',
    'cannot ',
    '409 conflict',
    '422 ',
    '404 gone',
  ])
    expect(failures).toContain(cause);
  expect(direct.events.join()).toContain('"labels":{"n":');
  expect(direct.audit.length).toBeGreaterThan(240);
});
