/** Gives an empty cluster the objects, roles and policy of the comparison. */
import { until } from '../../e2e/api.ts';
import type { Client } from './client.ts';
import { groupPath, type Resource } from './generator.ts';
import { CUSTOM_RESOURCES, RBAC } from './resources.ts';
import { createObjects } from './state.ts';
import { BOUND_USERS, NODE, SERVICE_ACCOUNT_PREFIX, STATIC_USERS, tokenOf } from './users.ts';

const DENIED = [
  "has(request.name) && request.name == 'locked'",
  "oldObject != null && oldObject.metadata.name == 'locked'",
  "object != null && has(object.metadata) && has(object.metadata.labels) && 'denied' in object.metadata.labels",
  "request.operation == 'CONNECT' && has(object.command) && 'rm' in object.command",
  "request.operation == 'CONNECT' && has(object.path) && object.path.startsWith('/admin')",
];

async function awaitStatus(expected: number, call: () => ReturnType<Client['call']>): Promise<void> {
  let last = '';
  const matches = async (): Promise<boolean> => {
    const { status, text } = await call();
    last = text;
    return status === expected;
  };
  await until(matches, `status ${expected}`, () => last);
}

async function define(client: Client, resource: Resource): Promise<void> {
  const { apiVersion, kind, plural, namespaced } = resource;
  const [group, name] = apiVersion.split('/');
  const replicas = { type: 'object', properties: { replicas: { type: 'integer' } } };
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec: replicas, status: replicas } } };
  const subresources = {
    status: {},
    scale: { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' },
  };
  await client.json('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: namespaced ? 'Namespaced' : 'Cluster',
      names: { plural, kind },
      versions: [{ name, served: true, storage: true, schema, subresources }],
    },
  });
  await awaitStatus(200, () => client.call('GET', `${groupPath(resource)}/${plural}`));
}

/** Binds a ClusterRole, in one namespace or in the whole cluster. */
export async function bind(client: Client, user: string, role: string, namespace?: string): Promise<void> {
  await client.json('POST', `/apis/${RBAC}/v1/${namespace ? `namespaces/${namespace}/` : 'cluster'}rolebindings`, {
    metadata: { name: user },
    roleRef: { kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'User', name: user }],
  });
}

/** Creates a service account in the namespace `users`, and gives the client its token. */
export async function addServiceAccount(client: Client, user: string): Promise<void> {
  const [accounts, name] = ['/api/v1/namespaces/users/serviceaccounts', user.slice(SERVICE_ACCOUNT_PREFIX.length)];
  await client.json('POST', accounts, { metadata: { name } });
  const { status } = await client.json('POST', `${accounts}/${name}/token`, { spec: { expirationSeconds: 86_400 } });
  client.tokens.set(user, status.token);
}

async function createUsers(client: Client): Promise<void> {
  for (const user of STATIC_USERS) client.tokens.set(user, tokenOf(user));
  await client.json('POST', '/api/v1/namespaces', { metadata: { name: 'users' } });
  for (const { name, rule, namespace } of BOUND_USERS) {
    if (name.startsWith(SERVICE_ACCOUNT_PREFIX)) await addServiceAccount(client, name);
    await client.json('POST', `/apis/${RBAC}/v1/clusterroles`, { metadata: { name }, rules: [rule] });
    await bind(client, name, name, namespace);
  }
}

async function createPolicy(client: Client): Promise<void> {
  const [base, metadata] = ['/apis/admissionregistration.k8s.io/v1', { name: 'deny' }];
  await client.json('POST', `${base}/validatingadmissionpolicies`, {
    metadata,
    spec: {
      matchConstraints: {
        resourceRules: [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*'] }],
      },
      matchConditions: [{ name: 'users', expression: "!('system:masters' in request.userInfo.groups)" }],
      validations: DENIED.map((condition) => ({ expression: `!(${condition})` })),
    },
  });
  await client.json('POST', `${base}/validatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: 'deny', validationActions: ['Deny'] },
  });
}

export async function setUp(client: Client): Promise<void> {
  for (const resource of CUSTOM_RESOURCES) await define(client, resource);
  await createObjects(client);
  await createUsers(client);
  await createPolicy(client);
  const secrets = '/api/v1/namespaces/a/secrets';
  await awaitStatus(422, () => client.call('PATCH', `${secrets}/locked?dryRun=All`, {}, 'all-in-a'));
  await awaitStatus(200, () => client.call('GET', `${secrets}/a`, undefined, NODE));
}
