import { expect, it } from 'vitest';
import { tenantObject, tenantUidOf } from '../../../src/protocol/groups/placement.ts';

const env = { GUNWALE_PLACEMENT: JSON.stringify({ replicas: 3, locations: ['enam'], jurisdiction: 'us' }) };

function namespace(jurisdiction?: string, error?: string): DurableObjectNamespace {
  return {
    getByName: (_: string, options?: object) => ({ jurisdiction, ...options }),
    jurisdiction(name: string) {
      if (error !== undefined) throw new Error(error);
      return namespace(name);
    },
  } as never;
}

it.each([
  ['default', { jurisdiction: 'us', locationHint: 'enam' }],
  [tenantUidOf('a'), {}],
  [tenantUidOf('a', 'eu'), { jurisdiction: 'eu' }],
  [tenantUidOf('a', 'fedramp-high'), { jurisdiction: 'fedramp-high' }],
])('places the objects of %s in %j', (tenant, expected) => {
  expect(tenantObject(env, namespace(), tenant, 'name')).toEqual(expected);
});

it('ignores a jurisdiction only on local workerd', () => {
  const place = (error: string) =>
    tenantObject(env, namespace(undefined, error), tenantUidOf('a', 'eu'), 'name', 'weur');
  expect(place('Jurisdiction restrictions are not implemented in workerd.')).toEqual({ locationHint: 'weur' });
  expect(() => place('not entitled')).toThrow('not entitled');
});
