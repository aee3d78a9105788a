import { expect, expectTypeOf, test, vi } from 'vitest';
import type { DriverOperation, Handlers } from '../../../durable-objects/replica/operations/dispatch.ts';
import { intercept, type KeyspaceView, partsOf, type Replicas, wrap } from '../../../src/keyspace/shared/view.ts';
import type { Store } from '../../../src/protocol/storage/keyspace.ts';

// The type checker runs these: it fails as soon as a member becomes optional.
type OptionalKeys<T> = { [Key in keyof T]-?: undefined extends T[Key] ? Key : never }[keyof T];
expectTypeOf<OptionalKeys<KeyspaceView>>().toBeNever();
expectTypeOf<OptionalKeys<Replicas>>().toBeNever();
expectTypeOf<OptionalKeys<Store>>().toBeNever();
expectTypeOf<OptionalKeys<Handlers<unknown, DriverOperation>>>().toBeNever();

const PARTS = {
  records: { get: ['keys', 'fresh'], list: ['request'], propose: ['batch', 7], watch: ['request', 'signal'] },
  policy: { policyRevision: [], policyChanges: [3] },
  outbox: { work: [10, 5, 2] },
};
const CALLS = Object.entries(PARTS).flatMap(([part, methods]) =>
  Object.entries<unknown[]>(methods).map(([method, args]) => ({ part, method, args })),
);

/** Each method resolves with its name and arguments. */
const echo = Object.fromEntries(
  CALLS.map(({ method }) => [method, async (...args: unknown[]) => [method, ...args]]),
) as unknown as Store;

const invoke = (target: object, method: string, args: unknown[]): unknown =>
  Reflect.apply(Reflect.get(target, method), target, args);

test.each(Object.entries(PARTS.records))('a layer forwards %s unless it overrides it', async (method, args) => {
  expect(await invoke(wrap(echo, {}), method, args)).toEqual([method, ...args]);
  const layer = { [method]: vi.fn(async () => 'own') };
  expect(await invoke(wrap(echo, layer), method, args)).toBe('own');
  expect(layer[method]!.mock.calls).toEqual([args]);
  expect(layer[method]!.mock.contexts[0]).toBe(layer);
});

test.each(CALLS)('an interceptor sees $method, and passes on its arguments', async ({ part, method, args }) => {
  let seen = 0;
  const view = intercept(partsOf(echo), (call) => {
    seen++;
    return call();
  });
  expect(await invoke(Reflect.get(view, part), method, args)).toEqual([method, ...args]);
  expect(seen).toBe(1);
});
