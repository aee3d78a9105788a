import { describe, expect, test } from 'vitest';
import { withGates } from '../../../../src/machinery/api/features.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';
import { RELEASES } from '../../../../src/machinery/api/releases.ts';
import { knownApis } from '../../../../src/machinery/api/resource.ts';
import { CHECKS } from '../../../../src/machinery/validation/declarative/checks.ts';
import { rulesByKind, withDeclarativeErrors } from '../../../../src/machinery/validation/declarative/index.ts';
import type { Rule } from '../../../../src/machinery/validation/declarative/rule.ts';
import { SELECTORS } from '../../../../src/machinery/validation/declarative/selectors.ts';
import { testApp } from '../../../support/app.ts';

const appWith = (featureGates: object) => testApp(['default'], undefined, { kubernetesVersion: '1.37', featureGates });

test('every rule of every release is implemented', () => {
  const namesIn = (rules: readonly Rule[] | string): string[] =>
    typeof rules === 'string' ? [] : rules.flatMap(({ is, rules: inner = [] }) => [is, ...namesIn(inner)]);
  const used = RELEASES.flatMap((release) => Object.values(rulesByKind(release)).flatMap(namesIn));
  expect(new Set(used)).toEqual(new Set(['Optional', ...Object.keys(CHECKS), ...Object.keys(SELECTORS)]));
});

describe('an update', () => {
  const resource = knownApis('1.37').get('resource.k8s.io/v1')!.get('resourceslices')!;
  const slice = (...names: string[]): KubeObject => ({
    apiVersion: resource.groupVersion,
    kind: resource.kind,
    metadata: {},
    spec: { sharedCounters: names.map((name) => ({ name, counters: { a: { value: '1' } } })) },
  });
  const fieldsOf = (object: KubeObject, old?: KubeObject) =>
    withGates({ kubernetesVersion: '1.37' }, () => withDeclarativeErrors([], resource, object, old)).map(
      ({ field }) => field,
    );

  test('keeps an invalid item that was stored, even at another index', () => {
    expect(fieldsOf(slice('a', 'B'))).toEqual(['spec.sharedCounters[1].name']);
    expect(fieldsOf(slice('a', 'B'), slice('B'))).toEqual([]);
  });

  test('may not add an invalid item', () => {
    expect(fieldsOf(slice('B', 'C'), slice('B'))).toEqual(['spec.sharedCounters[1].name']);
  });
});

test.each([
  [true, 'Required value'],
  [false, 'Required value: verbs must contain at least one value'],
])('DeclarativeValidationBeta=%s', async (DeclarativeValidationBeta, message) => {
  const { call } = await appWith({ DeclarativeValidationBeta });
  const role = { metadata: { name: 'a' }, rules: [{ apiGroups: [''], resources: ['pods'] }] };
  const { body } = await call('POST', '/apis/rbac.authorization.k8s.io/v1/clusterroles', role);
  expect(body.details.causes).toEqual([{ reason: 'FieldValueRequired', field: 'rules[0].verbs', message }]);
});

test.each([
  [true, [1, 2]],
  [false, [undefined, undefined]],
])('HPAGeneration=%s', async (HPAGeneration, generations) => {
  const { call } = await appWith({ HPAGeneration });
  const path = '/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers';
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'd' };
  const autoscaler = (maxReplicas: number) => ({ metadata: { name: 'a' }, spec: { scaleTargetRef, maxReplicas } });
  const responses = [await call('POST', path, autoscaler(2)), await call('PUT', `${path}/a`, autoscaler(3))];
  expect(responses.map(({ status }) => status)).toEqual([201, 200]);
  expect(responses.map(({ body }) => body.metadata.generation)).toEqual(generations);
});
