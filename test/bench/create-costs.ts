// What matching admission policies cost a create: processor time of a ConfigMap's create with 0, 1 and 5 of them, as ratios.
// The pipeline runs in memory, without replicas and disks, so that nothing else is measured.
// Run it by policies.ts.

import { parseArgs } from 'node:util';
import { type TestApp, testApp } from '../support/app.ts';
import { median } from '../support/median.ts';

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '15' }, creates: { type: 'string', default: '200' } },
});
const [rounds, creates] = [Number(values.rounds), Number(values.creates)];
const COUNTS = [0, 1, 5] as const;
const GROUP = '/apis/admissionregistration.k8s.io/v1';

const matchConstraints = {
  resourceRules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
};
const kinds = {
  validating: {
    matchConstraints,
    variables: [{ name: 'keys', expression: 'object.data.map(k, k)' }],
    validations: [
      { expression: 'size(variables.keys) < 10' },
      { expression: "variables.keys.all(k, k.startsWith('key'))" },
    ],
  },
  mutating: {
    matchConstraints,
    reinvocationPolicy: 'Never',
    mutations: [
      {
        patchType: 'ApplyConfiguration',
        applyConfiguration: { expression: 'Object{metadata: Object.metadata{labels: {"seen": object.metadata.name}}}' },
      },
    ],
  },
};

async function post({ call }: TestApp, path: string, body: object): Promise<void> {
  const { status, body: answer } = await call('POST', path, body);
  if (status !== 201) throw new Error(`${path}: ${status} ${JSON.stringify(answer)}`);
}

/** A server with that many policies in force. */
async function withPolicies(kind: keyof typeof kinds, count: number): Promise<TestApp> {
  const app = await testApp();
  for (let i = 0; i < count; i++) {
    const metadata = { name: `policy-${i}` };
    await post(app, `${GROUP}/${kind}admissionpolicies`, { metadata, spec: kinds[kind] });
    const actions = kind === 'validating' ? { validationActions: ['Deny'] } : {};
    const spec = { policyName: metadata.name, ...actions };
    await post(app, `${GROUP}/${kind}admissionpolicybindings`, { metadata, spec });
  }
  return app;
}

let made = 0;

/** Processor time in µs of a create. */
async function costOf(app: TestApp): Promise<number> {
  const before = process.cpuUsage();
  for (let i = 0; i < creates; i++) {
    const body = { metadata: { name: `map-${made++}` }, data: { key1: 'a', key2: 'b' } };
    await post(app, '/api/v1/namespaces/default/configmaps', body);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / creates;
}

for (const kind of ['validating', 'mutating'] as const) {
  const apps = await Promise.all(COUNTS.map((count) => withPolicies(kind, count)));
  for (const app of apps) await costOf(app);
  const costs: number[][] = [];
  for (let round = 0; round < rounds; round++) {
    const costsOfRound: number[] = [];
    for (const app of apps) costsOfRound.push(await costOf(app));
    costs.push(costsOfRound);
  }
  const ratios = COUNTS.map((_, i) => median(costs.map((round) => round[i]! / round[0]!)).toFixed(2));
  const alone = median(costs.map((round) => round[0]!));
  console.log(`${kind}: ${COUNTS.join(', ')} policies: ${ratios.join(', ')} times ${alone.toFixed(0)} µs`);
}
process.exit(0);
