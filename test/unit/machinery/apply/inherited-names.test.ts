import { describe, expect, test } from 'vitest';
import { managedFieldsOfScale } from '../../../../src/machinery/apply/scale.ts';
import { testApp } from '../../../support/app.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
const TYPE = '"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}';

describe.each(['__proto__', 'constructor', 'toString', 'hasOwnProperty'])('%s', (name) => {
  const data = `"data":{"${name}":"x"}`;

  test.each([
    ['application/merge-patch+json', `{${data}}`, `{"data":{"${name}":null}}`],
    ['application/strategic-merge-patch+json', `{${data}}`, `{"data":{"$retainKeys":["b"]}}`],
    [
      'application/json-patch+json',
      `[{"op":"add","path":"/data/${name}","value":"x"}]`,
      `[{"op":"remove","path":"/data/${name}"}]`,
    ],
    ['application/apply-patch+yaml', `{${TYPE},${data}}`, `{${TYPE}}`],
    ['application/apply-patch+yaml', `{${TYPE}, data: {<<: &${name} {${name}: x}}}`, `{${TYPE}}`],
  ])('is a key like any other in %s: %s', async (type, add, remove) => {
    const app = await testApp();
    await app.call('POST', MAPS, `{${TYPE},"data":{"b":"c"}}`);
    const patch = (body: string) => app.call('PATCH', `${MAPS}/a?fieldManager=${name}`, body, { 'content-type': type });
    const { body } = await patch(add);
    expect(new Map(Object.entries(body.data))).toEqual(
      new Map([
        ['b', 'c'],
        [name, 'x'],
      ]),
    );
    expect(JSON.stringify(body.metadata.managedFields)).toContain(`"f:${name}":{}`);
    expect((await app.call('GET', `${MAPS}/a`, undefined, { accept: 'application/yaml' })).body).toContain(
      `  ${name}: x\n`,
    );
    expect(Object.keys((await patch(remove)).body.data)).toEqual(['b']);
  });

  test.each([
    ['application/json-patch+json', `[{"op":"add","path":"/data/${name}/a","value":"x"}]`, 422],
    ['application/json-patch+json', `[{"op":"${name}","path":"/data"}]`, 422],
    ['application/strategic-merge-patch+json', `{"${name}":{"a":1}}`, 422],
    ['application/strategic-merge-patch+json', `{"$setElementOrder/${name}":[]}`, 500],
    ['application/merge-patch+json', `{"${name}":{"a":1}}`, 422],
    ['application/apply-patch+yaml', `{${TYPE}, data: *${name}}`, 400],
  ])('is not inherited in %s: %s', async (type, body, status) => {
    const app = await testApp();
    await app.call('POST', MAPS, `{${TYPE},"data":{"b":"c"}}`);
    const path = `${MAPS}/a?fieldManager=m&fieldValidation=Strict`;
    const response = await app.call('PATCH', path, body, { 'content-type': type });
    expect(response.status).toBe(status);
    if (status === 500) expect(response.body.message).toContain('unable to find api field');
  });

  test('is no version of a scaled object', () => {
    const entry = { manager: 'm', operation: 'Update', apiVersion: name, fieldsType: 'FieldsV1', fieldsV1: {} };
    expect(managedFieldsOfScale([entry], { 'apps/v1': '.spec.replicas' })).toEqual([]);
  });
});
