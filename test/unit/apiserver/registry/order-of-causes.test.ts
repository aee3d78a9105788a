import { describe, expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';

const containers = [{ name: 'c', image: 'i' }];

describe('causes are told as often and in the order in which upstream finds them', async () => {
  const { call } = await testApp();
  const fields = async (path: string, body: object): Promise<string[]> => {
    const answer = await call('POST', path, body);
    return (answer.body.details?.causes ?? []).map(({ field }: { field: string }) => field);
  };

  it('maps of a template of a StatefulSet twice', async () => {
    const template = { metadata: { labels: { a: 'b', c: '-x' }, annotations: { 'a b': '' } }, spec: { containers } };
    const spec = { serviceName: 's', selector: { matchLabels: { a: 'b' } }, template };
    const found = await fields('/apis/apps/v1/namespaces/default/statefulsets', { metadata: { name: 's' }, spec });
    const maps = ['spec.template.labels', 'spec.template.annotations'];
    expect(found.filter((field) => field.startsWith('spec.template.'))).toEqual([...maps, ...maps]);
  });

  it('what old and new events have in common before the metadata of new ones', async () => {
    const event = { metadata: { name: 'Bad_' }, regarding: { namespace: 'elsewhere' }, type: 'Odd' };
    expect(await fields('/apis/events.k8s.io/v1/namespaces/default/events', event)).toEqual([
      'involvedObject.namespace',
      'metadata.name',
      'eventTime',
      'type',
    ]);
  });

  it('the label of a made-up namespace not at all, that of a named one after its name', async () => {
    expect(await fields('/api/v1/namespaces', { metadata: { generateName: 'a b' } })).toEqual([
      'metadata.generateName',
      'metadata.name',
    ]);
    expect(await fields('/api/v1/namespaces', { metadata: { name: 'a b' } })).toEqual([
      'metadata.name',
      'metadata.labels',
    ]);
  });

  it('scopes that exclude each other where they stand', async () => {
    const expression = (scopeName: string) => ({ scopeName, operator: 'Exists' });
    const scopeSelector = { matchExpressions: [expression('Terminating'), expression('NotTerminating')] };
    const path = '/api/v1/namespaces/default/resourcequotas';
    expect(await fields(path, { metadata: { name: 'q' }, spec: { hard: { pods: '1' }, scopeSelector } })).toEqual([
      'spec.scopeSelector.matchExpressions',
    ]);
  });

  it('groups that are none in owners', async () => {
    const owner = (apiVersion: string) => ({ apiVersion, kind: 'K', name: 'n', uid: 'u' });
    const ownerReferences = ['v1', 'a/v1', 'a/', 'a/b/c', ''].map(owner);
    const path = '/api/v1/namespaces/default/configmaps';
    const { body } = await call('POST', path, { metadata: { name: 'm', ownerReferences } });
    const said = body.details.causes.map(({ message }: { message: string }) => message.split('"')[1]);
    expect(said).toEqual(['a/', 'a/b/c', '']);
  });
});

describe('labels that a Job has from its template', async () => {
  const { call } = await testApp();
  const path = '/apis/batch/v1/namespaces/default/jobs';
  const labelsOf = async (name: string, own: object, template: object, query = '') => {
    const spec = { template: { metadata: template, spec: { containers, restartPolicy: 'Never' } } };
    const { body } = await call('POST', path + query, { metadata: { name, ...own }, spec });
    return Object.keys(body.metadata.labels ?? {}).length;
  };
  const a = { labels: { a: 'b' } };

  it.each([
    ['lent: with those made for its pods', 'lent', {}, a, '', 5],
    ['lent in a dry run', 'dry', {}, a, '?dryRun=All', 5],
    ['its own, if the same', 'own', a, a, '', 1],
    ['none but those made for its pods', 'none', {}, {}, '', 4],
  ])('%s', async (_, name, own, template, query, count) => {
    expect(await labelsOf(name, own, template, query)).toBe(count);
  });
});
