/** Requests whose admission is compared with a recording of kube-apiserver. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Answer } from '../../../../support/app.ts';

export interface Step {
  /** A step without a title prepares others. It must succeed, and is not recorded. */
  title?: string;
  method: string;
  path: string;
  /** `{uid:NAME}` in it stands for the uid of an earlier object. */
  body?: object;
  headers?: Record<string, string>;
  /** The part of the response that is compared. By default, that is the message of an error. */
  pick?: (body: Answer['body']) => unknown;
  /** How long kube-apiserver takes to act on this write. */
  settleMs?: number;
}

export interface Scenario {
  flags?: string[];
  /** The contents of files, by the flag that names them. */
  files?: Record<string, object>;
  /** The configuration of admission plugins, by their name. */
  configuration?: Record<string, object>;
  steps: Step[];
}

export type Result = [title: string, status: number, detail?: unknown];

export const WEBHOOK_URL = new URL('https://127.0.0.1:26444/');
export const NAMESPACES = '/api/v1/namespaces';
export const CORE = `${NAMESPACES}/default`;
export const PODS = `${CORE}/pods`;
export const NODES = '/api/v1/nodes';
export const REGISTRATION = '/apis/admissionregistration.k8s.io/v1';
export const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';

export const create = (path: string, name: string, content: object = {}, metadata: object = {}): Step => ({
  method: 'POST',
  path,
  body: { metadata: { name, ...metadata }, ...content },
});

export const patch = (path: string, body: object, type = 'merge'): Step => ({
  method: 'PATCH',
  path,
  body,
  headers: { 'content-type': `application/${type}-patch+json` },
});

export const get = (path: string): Step => ({ method: 'GET', path });
export const remove = (path: string): Step => ({ method: 'DELETE', path });
export const dryRun = (step: Step): Step => ({ ...step, path: `${step.path}?dryRun=All` });
export const settled = (step: Step, settleMs = 2500): Step => ({ ...step, settleMs });
export const check = (title: string, step: Step, pick?: Step['pick']): Step => ({
  ...step,
  title,
  ...(pick && { pick }),
});

export const as = (user: string, step: Step, group = 'system:authenticated'): Step => ({
  ...step,
  headers: { ...step.headers, 'impersonate-user': user, 'impersonate-group': group },
});

export const CONTAINER = { name: 'c', image: 'i' };

export const pod = (name: string, spec: object = {}, metadata: object = {}, namespace = 'default'): Step =>
  create(
    `${NAMESPACES}/${namespace}/pods`,
    name,
    { spec: { containers: [CONTAINER], automountServiceAccountToken: false, ...spec } },
    metadata,
  );

export const namespace = (name: string, metadata: object = {}): Step[] => [
  create(NAMESPACES, name, {}, metadata),
  create(`${NAMESPACES}/${name}/serviceaccounts`, 'default'),
];

export const grant = (user: string, verbs: string[], resources: string[]): Step[] => [
  create(`${RBAC}/clusterroles`, user, { rules: [{ apiGroups: ['*'], verbs, resources }] }),
  create(`${RBAC}/clusterrolebindings`, user, {
    roleRef: { kind: 'ClusterRole', name: user },
    subjects: [{ kind: 'User', name: user }],
  }),
];

export const rule = (resources: string[], operations = ['CREATE'], more: object = {}): object => ({
  apiGroups: ['*'],
  apiVersions: ['*'],
  operations,
  resources,
  ...more,
});

/** A bound ValidatingAdmissionPolicy. */
export const validating = (
  name: string,
  match: object,
  expression: string,
  spec: object = {},
  binding: object = {},
): Step[] => [
  create(`${REGISTRATION}/validatingadmissionpolicies`, name, {
    spec: { matchConstraints: { resourceRules: [match] }, validations: [{ expression }], ...spec },
  }),
  settled(
    create(`${REGISTRATION}/validatingadmissionpolicybindings`, name, {
      spec: { policyName: name, validationActions: ['Deny'], ...binding },
    }),
  ),
];

/** A bound MutatingAdmissionPolicy. kube-apiserver loads the schemas for it every 5 s. */
export const mutating = (name: string, match: object, expression: string): Step[] => [
  create(`${REGISTRATION}/mutatingadmissionpolicies`, name, {
    spec: {
      matchConstraints: { resourceRules: [match] },
      reinvocationPolicy: 'Never',
      mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }],
    },
  }),
  settled(create(`${REGISTRATION}/mutatingadmissionpolicybindings`, name, { spec: { policyName: name } }), 7000),
];

export const schemaWith = (properties: object = {}): object => ({
  openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true, properties },
});

/** A cluster-scoped kind in the group `example.com`. Its versions are v1, which is stored, v2 and so on. */
export function definition(kind: string, versions: object[], spec: object = {}): Step {
  const plural = `${kind.toLowerCase()}s`;
  const all = versions.map((own, i) => ({
    name: `v${i + 1}`,
    served: true,
    storage: i === 0,
    schema: schemaWith(),
    ...own,
  }));
  const common = { group: 'example.com', scope: 'Cluster', names: { kind, plural }, versions: all };
  return settled(create(DEFINITIONS, `${plural}.example.com`, { spec: { ...common, ...spec } }));
}

export const custom = (kind: string, version: string, name: string, content: object = {}): Step =>
  create(`/apis/example.com/${version}/${kind.toLowerCase()}s`, name, {
    apiVersion: `example.com/${version}`,
    kind,
    ...content,
  });

/** The flags of either server. Writes the files that they name into `folder`. */
export function flagsOf({ flags = [], files, configuration = {} }: Scenario, folder: string): string[] {
  const plugins = Object.entries(configuration).map(([name, configuration]) => ({ name, configuration }));
  const admission = { apiVersion: 'apiserver.config.k8s.io/v1', kind: 'AdmissionConfiguration', plugins };
  const all = Object.entries({ ...files, 'admission-control-config-file': admission });
  for (const [flag, content] of all) writeFileSync(join(folder, flag), JSON.stringify(content));
  return [...flags, ...all.map(([flag]) => `--${flag}=${join(folder, flag)}`)];
}

export type Send = (step: Step, body: string | undefined) => Promise<Pick<Answer, 'status' | 'body'>>;

export async function run({ steps }: Scenario, send: Send, caBundle = ''): Promise<Result[]> {
  const uids = new Map<string, string>();
  const results: Result[] = [];
  for (const step of [create(`${CORE}/serviceaccounts`, 'default'), ...steps]) {
    const sent = step.body && JSON.stringify(step.body).replaceAll('{ca}', caBundle);
    const { status, body } = await send(
      step,
      sent?.replace(/\{uid:([\w-]+)\}/g, (_, name) => uids.get(name)!),
    );
    if (body.metadata?.uid) uids.set(body.metadata.name, body.metadata.uid);
    if (step.title !== undefined) {
      const detail = step.pick?.(body) ?? body.message?.replace(/[0-9a-f-]{36}/g, 'UID');
      results.push(detail === undefined ? [step.title, status] : [step.title, status, detail]);
    } else if (status >= 300) throw new Error(`${step.method} ${step.path} returned ${status}: ${body.message}`);
  }
  return results;
}
