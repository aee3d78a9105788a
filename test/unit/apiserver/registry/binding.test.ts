import { describe, expect, test } from 'vitest';
import { type Answer, testApp } from '../../../support/app.ts';

const NS = '/api/v1/namespaces/default';
const APP_ARMOR = 'container.apparmor.security.beta.kubernetes.io/c';

describe.each(['pods/p/binding', 'bindings'])('%s', (route) => {
  async function bind(metadata: object, annotations: object = {}): Promise<{ answer: Answer; pod: Answer['body'] }> {
    const { call } = await testApp();
    await call('POST', `${NS}/serviceaccounts`, { metadata: { name: 'default' } });
    const spec = { containers: [{ name: 'c', image: 'i' }] };
    await call('POST', `${NS}/pods`, { metadata: { name: 'p', annotations }, spec });
    const answer = await call('POST', `${NS}/${route}`, {
      metadata: { name: 'p', ...metadata },
      target: { name: 'n' },
    });
    return { answer, pod: (await call('GET', `${NS}/pods/p`)).body };
  }

  test.each<[string, object, object, number, string]>([
    ['a new AppArmor profile', { annotations: { [APP_ARMOR]: 'unconfined' } }, {}, 422, 'may not add AppArmor'],
    [
      'another AppArmor profile',
      { annotations: { [APP_ARMOR]: 'unconfined' } },
      { [APP_ARMOR]: 'runtime/default' },
      422,
      `Binding "" is invalid: metadata.annotations[${APP_ARMOR}]: Forbidden: may not remove or update AppArmor`,
    ],
    ['the mirror annotation', { annotations: { 'kubernetes.io/config.mirror': 'a' } }, {}, 422, 'may not add mirror'],
    [
      'a wrong deletion cost',
      { annotations: { 'controller.kubernetes.io/pod-deletion-cost': 'x' } },
      {},
      422,
      'must be a 32bit integer',
    ],
    [
      'too much with those of the pod',
      { annotations: { a: 'x'.repeat(2e5) } },
      { b: 'x'.repeat(2e5) },
      422,
      'Too long',
    ],
    ['too much by itself', { annotations: { a: 'x'.repeat(3e5) } }, {}, 500, 'metadata.annotations: Too long'],
    ['a wrong annotation key', { annotations: { 'a b': '' } }, {}, 500, 'metadata.annotations: Invalid value: "a b"'],
    ['a wrong label', { labels: { a: 'b c' } }, {}, 500, 'metadata.labels: Invalid value: "b c"'],
  ])('refuses %s', async (_, metadata, own, status, message) => {
    const { answer, pod } = await bind(metadata, own);
    expect([answer.status, answer.body.message]).toEqual([status, expect.stringContaining(message)]);
    expect(pod.spec.nodeName).toBeUndefined();
  });

  test('copies valid labels and annotations', async () => {
    const profile = { [APP_ARMOR]: 'runtime/default' };
    const { answer, pod } = await bind({ labels: { a: 'b' }, annotations: { ...profile, c: 'd' } }, profile);
    expect(answer.status).toBe(201);
    expect(pod.metadata).toMatchObject({ labels: { a: 'b' }, annotations: { ...profile, c: 'd' } });
  });
});
