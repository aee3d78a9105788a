/** Text such as `constructor`, which every JavaScript object inherits as a property, must behave like any other text. */
import { describe, expect, test } from 'vitest';
import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../../../../src/machinery/api/object.ts';
import { builtins, type Resource } from '../../../../src/machinery/api/resource.ts';
import { definition, definitionName, resolve, type Schema } from '../../../../src/machinery/api/schema.ts';
import { toTable } from '../../../../src/machinery/printers/table.ts';
import { type TestApp, testApp } from '../../../support/app.ts';
import { samples } from './fuzz-samples.ts';

const NOW = new Date('2026-01-01T00:00:00Z');
const CORE = '/api/v1/namespaces/default';
const TABLE = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };
/** Each with an ordinary twin of the same length, characters and place in the alphabet. */
const KEYS = [
  ['constructor', 'constructoq'],
  ['__proto__', '__protn__'],
] as const;
const GENERATED = /[0-9a-f]{8}-[0-9a-f-]{27}|kube-api-access-\w{5}|"(clusterIPs?|nodePort)":\[?[\d".]+/g;

type Send = (...args: Parameters<TestApp['call']>) => Promise<number>;
type Scenario = (key: string, send: Send, note: (result: unknown) => void) => Promise<void>;

async function resultsOf(scenario: Scenario, key: string, settings: object): Promise<string[]> {
  const { call } = await testApp(['default'], undefined, settings, { now: () => NOW });
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const results: string[] = [];
  const note = (result: unknown): void => {
    const text = JSON.stringify(result, (_, value) => (typeof value === 'function' ? 'A FUNCTION' : value));
    results.push(text.replace(GENERATED, '').replaceAll(key, 'KEY').replaceAll(btoa(key), 'KEY'));
  };
  const send: Send = async (...args) => {
    const { status, headers, body } = await call(...args);
    note([args[0], args[1], status, headers.get('warning'), body]);
    return status;
  };
  await scenario(key, send, note);
  return results;
}

describe.each(KEYS)('%s', (inherited, ordinary) => {
  function compare(name: string, scenario: Scenario, settings: (key: string) => object = () => ({})): void {
    test(name, async () => {
      const expected = await resultsOf(scenario, ordinary, settings(ordinary));
      const results = await resultsOf(scenario, inherited, settings(inherited));
      expect(results.filter((result, i) => result !== expected[i])).toEqual(
        expected.filter((result, i) => result !== results[i]),
      );
      expect(expected.length).toBeGreaterThan(0);
    });
  }

  compare('in every string and map of every kind', async (key, send, note) => {
    for (const resource of [...builtins.values()].flatMap((version) => [...version.values()])) {
      const { groupVersion, kind, verbs } = resource;
      const { metadata: _, ...fields } = filled(
        definition(definitionName(groupVersion, kind) ?? '') ?? {},
        key,
      ) as JsonObject;
      const metadata = { name: key, labels: { [key]: 'a' }, annotations: { [key]: 'a' } };
      const object = { ...fields, apiVersion: groupVersion, kind, metadata };
      // A 400 would mean that the object never reached defaulting and validation.
      if (verbs.has('create'))
        expect.soft(await send('POST', `${collectionOf(resource)}?dryRun=All`, object), kind).not.toBe(400);
      // A restore stores objects that validation would reject.
      if (verbs.has('list'))
        note([
          kind,
          toTable([object as KubeObject], resource, { now: NOW, includeObject: 'None', version: 'v1', listMeta: {} }),
        ]);
    }
  });

  if (inherited === 'constructor')
    compare('in each string and map of valid objects', async (key, send) => {
      for (const [path, sample] of Object.entries(samples)) {
        for (const variant of variantsOf({ metadata: {}, ...sample } as JsonObject, key)) {
          const { metadata } = variant as KubeObject;
          await send('POST', `${path}?dryRun=All`, {
            ...(variant as JsonObject),
            metadata: { name: 'a', ...metadata },
          });
        }
      }
    });

  compare('in paths, queries and headers', async (key, send) => {
    await send('POST', `${CORE}/configmaps`, { metadata: { name: 'a' } });
    await send('POST', `${CORE}/configmaps`, { metadata: { name: key, labels: { [key]: 'a' } }, data: { [key]: 'a' } });
    const roots = ['', '/api', '/apis', '/api/v1', '/apis/apps', '/openapi', '/openapi/v3', '/readyz', '/debug'];
    for (const root of [...roots, '/debug/api_priority_and_fairness', CORE, `${CORE}/configmaps`, `${CORE}/pods/a`])
      await send('GET', `${root}/${key}`);
    const labels = [key, `!${key}`, `${key}=a`, `${key}!=a`, `${key} notin (a)`].map((one) => `labelSelector=${one}`);
    const values = ['resourceVersionMatch', 'includeObject', 'pretty'].map((name) => `${name}=${key}`);
    for (const query of [
      ...labels,
      ...values,
      `fieldSelector=${key}=`,
      `fieldSelector=metadata.name=${key}`,
      `${key}=a`,
    ])
      await send('GET', `${CORE}/configmaps?${query}`, undefined, TABLE);
    for (const name of ['dryRun', 'fieldValidation', 'fieldManager', 'propagationPolicy'])
      await send('PUT', `${CORE}/configmaps/a?${name}=${key}`, { metadata: { name: 'a' }, data: { [key]: name } });
    for (const name of ['accept', 'content-type', 'content-encoding', 'impersonate-user', key])
      await send('PATCH', `${CORE}/configmaps/a`, {}, { [name]: key });
    const extra = {
      'impersonate-user': 'ann',
      'impersonate-group': 'system:masters',
      [`impersonate-extra-${key}`]: 'a',
    };
    await send('POST', '/apis/authentication.k8s.io/v1/selfsubjectreviews', {}, extra);
  });

  if (inherited !== 'constructor') return;
  const containers = [{ name: 'c', image: 'i' }];

  compare('in the node selector of a RuntimeClass', async (key, send) => {
    const scheduling = { nodeSelector: { [key]: 'a' } };
    await send('POST', '/apis/node.k8s.io/v1/runtimeclasses', { metadata: { name: 'r' }, handler: 'h', scheduling });
    const pod = { metadata: { name: 'p' }, spec: { containers, runtimeClassName: 'r' } };
    expect(await send('POST', `${CORE}/pods`, pod)).toBe(201);
  });

  for (const configured of [false, true]) {
    compare(
      `as a namespace that PodNodeSelector ${configured ? 'restricts' : 'does not know'}`,
      async (key, send) => {
        await send('POST', '/api/v1/namespaces', { metadata: { name: key } });
        await send('POST', `/api/v1/namespaces/${key}/serviceaccounts`, { metadata: { name: 'default' } });
        const pod = { metadata: { name: 'p' }, spec: { containers, nodeSelector: { zone: 'b' } } };
        expect(await send('POST', `/api/v1/namespaces/${key}/pods`, pod)).toBe(configured ? 403 : 201);
      },
      (key) => ({
        admissionPlugins: { enable: ['PodNodeSelector'] },
        admission: { PodNodeSelector: configured ? { [key]: 'zone=a' } : {} },
      }),
    );
  }

  compare('as the kind, plural and field of a custom resource', async (key, send) => {
    const properties = { spec: { type: 'object', properties: { [key]: { type: 'string' } } } };
    const version = {
      name: 'v1',
      served: true,
      storage: true,
      schema: { openAPIV3Schema: { type: 'object', properties } },
      selectableFields: [{ jsonPath: `.spec.${key}` }],
      additionalPrinterColumns: [{ name: key, type: 'string', jsonPath: `.spec.${key}` }],
    };
    await send('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: `${key}.a.example` },
      spec: { group: 'a.example', scope: 'Cluster', names: { plural: key, kind: key }, versions: [version] },
    });
    const path = `/apis/a.example/v1/${key}`;
    const object = { apiVersion: 'a.example/v1', kind: key, metadata: { name: 'a' }, spec: {} };
    expect(await send('POST', path, object)).toBe(201);
    await send('GET', `${path}?fieldSelector=spec.${key}=`, undefined, TABLE);
    await send('GET', `${path}/a/proxy`);
  });
});

const collectionOf = ({ group, groupVersion, namespaced, resource }: Resource): string =>
  `${group === '' ? '/api' : '/apis'}/${groupVersion}${namespaced ? '/namespaces/default' : ''}/${resource}`;

/** A value with every field set, and `key` as every string and as the key of every map. */
function filled(node: Schema, key: string, within: readonly Schema[] = []): JsonValue | undefined {
  const schema = resolve(node);
  if (within.includes(schema)) return undefined;
  const inner = (child: Schema): JsonValue | undefined => filled(child, key, [...within, schema]);
  if (node.$ref?.endsWith('.Quantity')) return '1';
  if (schema.format === 'date-time')
    return NOW.toISOString().replace('.000', node.$ref?.endsWith('MicroTime') ? '.000000' : '');
  if (schema.format === 'byte') return 'AA==';
  if (schema.items) return [inner(schema.items)].filter((item) => item !== undefined);
  if (schema.additionalProperties) return { [key]: inner(schema.additionalProperties) };
  if (schema.properties)
    return Object.fromEntries(Object.entries(schema.properties).map(([name, child]) => [name, inner(child)]));
  if (schema.type === 'integer' || schema.type === 'number') return 1;
  if (schema.type === 'boolean') return false;
  return schema.type === 'string' || schema.oneOf ? key : undefined;
}

/** Copies of a value, each with `key` in place of one string, or as one more member of one object. */
function* variantsOf(value: JsonValue | undefined, key: string): Generator<JsonValue> {
  if (typeof value === 'string') yield key;
  if (Array.isArray(value))
    for (const [i, item] of value.entries()) for (const variant of variantsOf(item, key)) yield value.with(i, variant);
  if (!isObject(value)) return;
  yield { ...value, [key]: Object.values(value)[0] ?? 'a' };
  for (const [name, member] of Object.entries(value))
    for (const variant of variantsOf(member, key)) yield { ...value, [name]: variant };
}
